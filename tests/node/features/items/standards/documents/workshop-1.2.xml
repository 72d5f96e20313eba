<?xml version="1.0" encoding="UTF-8"?>
<epcis:EPCISDocument xmlns:epcis="urn:epcglobal:epcis:xsd:1" xmlns:cbvmda="urn:epcglobal:cbv:mda"
    schemaVersion="1.2" creationDate="2025-05-02T09:00:00Z">
  <EPCISHeader><extension><EPCISMasterData><VocabularyList>
    <Vocabulary type="urn:epcglobal:epcis:vtype:EPCClass"><VocabularyElementList>
      <VocabularyElement id="urn:epc:class:lgtin:4012345.022222.L7">
        <attribute id="urn:epcglobal:cbv:mda#descriptionShort">Käse &amp; Kräuter</attribute>
      </VocabularyElement>
    </VocabularyElementList></Vocabulary>
  </VocabularyList></EPCISMasterData></extension></EPCISHeader>
  <EPCISBody><EventList>
    <extension><TransformationEvent>
      <eventTime>2025-05-01T10:00:00Z</eventTime>
      <eventTimeZoneOffset>+00:00</eventTimeZoneOffset>
      <outputQuantityList><quantityElement>
        <epcClass>urn:epc:class:lgtin:4012345.022222.L7</epcClass>
        <quantity>2.5</quantity>
        <uom>KGM</uom>
      </quantityElement></outputQuantityList>
      <ilmd><cbvmda:bestBeforeDate>2031-12-24</cbvmda:bestBeforeDate></ilmd>
    </TransformationEvent></extension>
    <ObjectEvent>
      <eventTime>2025-05-02T08:00:00Z</eventTime>
      <eventTimeZoneOffset>+00:00</eventTimeZoneOffset>
      <epcList><epc>urn:epc:id:sgtin:4012345.011111.42</epc></epcList>
      <action>OBSERVE</action>
      <bizStep>urn:epcglobal:cbv:bizstep:repairing</bizStep>
      <extension><extension><sensorElementList><sensorElement>
        <sensorReport type="gs1:Temperature" value="26" uom="CEL"/>
      </sensorElement></sensorElementList></extension></extension>
    </ObjectEvent>
  </EventList></EPCISBody>
</epcis:EPCISDocument>
