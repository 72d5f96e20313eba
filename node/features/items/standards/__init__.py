"""Industry standards for importing and exporting items. All functions are free of I/O.

epcis_export, epcis_import  an item history as an EPCIS 2.0 document, and back
epcis_items                 the items in other programs' EPCIS documents, as drafts
epcis_vocabulary            EPCIS terms, item URIs and helpers for untrusted JSON
gs1_keys                    one canonical link for every way of writing a GS1 identifier
digital_link                an item as a GS1 Digital Link that phones can open
scanned_code                parsing of barcodes and maker-signed codes
product_passport            UNTP Digital Product Passports
data_integrity              signatures on JSON credentials such as passports (eddsa-jcs-2022)
battery_passport            the EU battery passport, and who may read each part
item_draft                  the draft of a new item, which every importer produces
"""
