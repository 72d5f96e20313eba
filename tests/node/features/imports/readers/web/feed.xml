<?xml version="1.0" encoding="UTF-8"?>
<feed xmlns="http://www.w3.org/2005/Atom" xmlns:g="http://base.google.com/ns/1.0">
  <title>The Barn Door</title>
  <entry>
    <title>Willow trug</title><g:id>1</g:id>
    <g:shipping><g:country>DE</g:country><g:price>4.90 EUR</g:price></g:shipping>
    <g:price>29.00 EUR</g:price><g:availability>in stock</g:availability>
    <g:google_product_category>2962</g:google_product_category>
    <g:description>&lt;p&gt;Woven by hand&lt;/p&gt;</g:description>
  </entry>
  <entry>
    <g:title>Felt hat</g:title><g:color>grey</g:color><g:item_group_id>h</g:item_group_id>
    <g:price>35.00 EUR</g:price><g:sale_price>31.50 EUR</g:sale_price>
    <g:sale_price_effective_date>2026-11-20T00:00+0100/2031-11-30T23:59+0100</g:sale_price_effective_date>
    <g:availability>in_stock</g:availability>
  </entry>
  <entry>
    <g:title>Felt hat</g:title><g:color>moss</g:color><g:item_group_id>h</g:item_group_id>
    <g:price>35.00 EUR</g:price><g:sale_price>31.50 EUR</g:sale_price>
    <g:sale_price_effective_date>2026-01-01T00:00+0100/2026-01-31T23:59+0100</g:sale_price_effective_date>
  </entry>
  <entry><g:title>Hay fork</g:title><g:price>18.00 EUR</g:price><g:availability>out_of_stock</g:availability></entry>
  <entry><g:title>Twine</g:title><g:availability>in_stock</g:availability></entry>
</feed>
