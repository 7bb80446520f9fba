<cib>
<configuration>
<crm_config>
<cluster_property_set id="cib-bootstrap-options">
<nvpair id="o1" name="stonith-enabled" value="false"/>
</cluster_property_set>
</crm_config>
<nodes/>
<resources>
<clone id="ms">
<meta_attributes id="msm">
<nvpair id="msp" name="promotable" value="true"/>
<nvpair id="msn" name="notify" value="true"/>
</meta_attributes>
<primitive id="r" class="ocf" provider="test" type="rec">
<operations>
<op id="r-m" name="monitor" interval="10s"/>
<op id="r-mp" name="monitor" interval="9s" role="Promoted"/>
</operations>
</primitive>
</clone>
</resources>
<constraints/>
</configuration>
</cib>
