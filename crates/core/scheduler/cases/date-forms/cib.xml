<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1">
<configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config><nodes><node id="1" uname="n1"/></nodes>
<resources>
<primitive id="R00" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R01" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R02" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R03" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R04" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R05" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R06" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R07" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R08" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R09" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R10" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R11" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R12" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R13" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R14" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R15" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R16" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="R17" class="ocf" provider="pacemaker" type="Dummy"/>
</resources><constraints>
<rsc_location id="L0" rsc="R00"><rule id="U0" score="-INFINITY"><date_expression id="D0" operation="in_range" start="2023-11-14 22:13:20 +01:00"></date_expression></rule></rsc_location>
<rsc_location id="L1" rsc="R01"><rule id="U1" score="-INFINITY"><date_expression id="D1" operation="in_range" start="2023-11-14T22:13:21+01:00"></date_expression></rule></rsc_location>
<rsc_location id="L2" rsc="R02"><rule id="U2" score="-INFINITY"><date_expression id="D2" operation="gt" start="2023-318"></date_expression></rule></rsc_location>
<rsc_location id="L3" rsc="R03"><rule id="U3" score="-INFINITY"><date_expression id="D3" operation="gt" start="2023318"></date_expression></rule></rsc_location>
<rsc_location id="L4" rsc="R04"><rule id="U4" score="-INFINITY"><date_expression id="D4" operation="in_range" start="2023-11"></date_expression></rule></rsc_location>
<rsc_location id="L5" rsc="R05"><rule id="U5" score="-INFINITY"><date_expression id="D5" operation="lt" end="2023-W46"></date_expression></rule></rsc_location>
<rsc_location id="L6" rsc="R06"><rule id="U6" score="-INFINITY"><date_expression id="D6" operation="lt" end="2023-W46-3"></date_expression></rule></rsc_location>
<rsc_location id="L7" rsc="R07"><rule id="U7" score="-INFINITY"><date_expression id="D7" operation="in_range" start="2023-02-30"></date_expression></rule></rsc_location>
<rsc_location id="L8" rsc="R08"><rule id="U8" score="-INFINITY"><date_expression id="D8" operation="in_range" end="20231114T221320"></date_expression></rule></rsc_location>
<rsc_location id="L9" rsc="R09"><rule id="U9" score="-INFINITY"><date_expression id="D9" operation="in_range" end="2023-11-14T24:00:00"></date_expression></rule></rsc_location>
<rsc_location id="L10" rsc="R10"><rule id="U10" score="-INFINITY"><date_expression id="D10" operation="date_spec" ><date_spec id="S10" hours="22-"/></date_expression></rule></rsc_location>
<rsc_location id="L11" rsc="R11"><rule id="U11" score="-INFINITY"><date_expression id="D11" operation="date_spec" ><date_spec id="S11" hours="22-x"/></date_expression></rule></rsc_location>
<rsc_location id="L12" rsc="R12"><rule id="U12" score="-INFINITY"><date_expression id="D12" operation="date_spec" ><date_spec id="S12" hours="22-23-24"/></date_expression></rule></rsc_location>
<rsc_location id="L13" rsc="R13"><rule id="U13" score="-INFINITY"><date_expression id="D13" operation="date_spec" ><date_spec id="S13" hours=" 22" weekdays="1-5"/></date_expression></rule></rsc_location>
<rsc_location id="L14" rsc="R14"><rule id="U14" score="-INFINITY"><date_expression id="D14" operation="in_range" start="2023-11-14"><duration id="S14" hours="22" minutes="13" seconds="20"/></date_expression></rule></rsc_location>
<rsc_location id="L15" rsc="R15"><rule id="U15" score="-INFINITY"><date_expression id="D15" operation="in_range" start="2023-11-14"><duration id="S15" hours="22" minutes="13" seconds="19"/></date_expression></rule></rsc_location>
<rsc_location id="L16" rsc="R16"><rule id="U16" score="-INFINITY"><date_expression id="D16" operation="in_range" start="2023-10-14"><duration id="S16" months="1"/></date_expression></rule></rsc_location>
<rsc_location id="L17" rsc="R17"><rule id="U17" score="-INFINITY"><date_expression id="D17" operation="gt" start="  2023-11-13"></date_expression></rule></rsc_location>
</constraints></configuration>
<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>
