"""Standards by which a thing's life leaves and enters passby. All take values and return values.

epcis_out, epcis_in         a life as an EPCIS 2.0 document, and back; things in documents of others
epcis_things                both as drafts of things that somebody has here
gs1_keys                    one link for every way to name a thing
digital_link, scanned_code  a thing as a link that phones open; what codes say of one
product_passport            what a thing is, as a UNTP Digital Product Passport, and back;
                            how such a credential is signed (eddsa-jcs-2022)
battery                     what the EU has a battery's passport say, and who may read which part
"""
