<cib execution-date="1798989081" crm_feature_set="3.20.0" validate-with="pacemaker-4.0" admin_epoch="0" epoch="13" num_updates="0" cib-last-written="Sun Jan  3 15:11:21 2027" update-origin="host1" update-client="hafen node online host3" update-user="root" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="sample"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="3.0.0-hafen"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-fencing-proof-minimum" name="fencing-proof-minimum" value="human"/>
        <nvpair id="cib-bootstrap-options-site-file" name="site-file" value="H4sIAAAAAAAC_22PwWrDMAyG736Kn_TuxGHQ095it1CoFitzmGsHy20oY-8-JRujh54kpE_fjw54C4zEdc3lU0DJo-pAai70wcgTKEaELFUszoEmTpC5MpZI6QwJeRWsgSoIY6CkN2u-Rg-frTGHX_v18s5ld-0mtWuOYMoFX-kbcwJ5X1iExZphDzuZrTi8wu1dr11vzDBS8ZZr6E7m70YXjevs8Wg7q7a2f2keOPeEc__csOQc7e2icfW-8Ib4ufCo398bs1AN26iVcmsVaswP3B4EDS4BAAA"/>
        <nvpair id="cib-bootstrap-options-placement-strategy" name="placement-strategy" value="balanced"/>
        <nvpair id="cib-bootstrap-options-capacity-policy" name="capacity-policy" value="warn"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="host1">
        <utilization id="nodes-1-utilization">
          <nvpair id="nodes-1-utilization-hv_memory" name="hv_memory" value="22596"/>
          <nvpair id="nodes-1-utilization-host_memory" name="host_memory" value="22596"/>
          <nvpair id="nodes-1-utilization-cpu" name="cpu" value="8"/>
        </utilization>
      </node>
      <node id="2" uname="host2">
        <utilization id="nodes-2-utilization">
          <nvpair id="nodes-2-utilization-hv_memory" name="hv_memory" value="22596"/>
          <nvpair id="nodes-2-utilization-host_memory" name="host_memory" value="22596"/>
          <nvpair id="nodes-2-utilization-cpu" name="cpu" value="8"/>
        </utilization>
      </node>
      <node id="remote-host3" uname="host3" type="remote">
        <instance_attributes id="nodes-remote-host3">
          <nvpair id="nodes-remote-host3-hafen-remote" name="hafen-remote" value="ffff19d4110caf45dc880e7ff15c2dcdb9155cb407c4b46f4b8f3ca61b2b5303"/>
          <nvpair id="nodes-remote-host3-standby" name="standby" value="off"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="fence-hafen_lab" class="stonith" type="fence_hafen_lab">
        <instance_attributes id="fence-hafen_lab-instance_attributes">
          <nvpair id="fence-hafen_lab-instance_attributes-pcmk_delay_base" name="pcmk_delay_base" value="host1:5s"/>
          <nvpair id="fence-hafen_lab-instance_attributes-switch" name="switch" value="/var/tmp/sample/lab/power.sock"/>
        </instance_attributes>
        <operations>
          <op id="fence-hafen_lab-monitor-60s" name="monitor" interval="60s"/>
        </operations>
      </primitive>
      <primitive id="web" class="ocf" provider="hafen" type="libvirt">
        <instance_attributes id="web-instance_attributes">
          <nvpair id="web-instance_attributes-name" name="name" value="web"/>
          <nvpair id="web-instance_attributes-assume_shared_storage" name="assume_shared_storage" value="true"/>
          <nvpair id="web-instance_attributes-force_stop" name="force_stop" value="true"/>
        </instance_attributes>
        <operations>
          <op id="web-start-0s" name="start" interval="0s" timeout="180s"/>
          <op id="web-stop-0s" name="stop" interval="0s" timeout="180s"/>
          <op id="web-monitor-10s" name="monitor" interval="10s" timeout="60s"/>
          <op id="web-migrate_to-0s" name="migrate_to" interval="0s" timeout="1200s"/>
          <op id="web-migrate_from-0s" name="migrate_from" interval="0s" timeout="120s"/>
        </operations>
        <meta_attributes id="web-meta_attributes">
          <nvpair id="web-meta_attributes-allow-migrate" name="allow-migrate" value="true"/>
          <nvpair id="web-meta_attributes-definition" name="definition" value="H4sIAAAAAAAC_7VYwXKjOBC9z1dQujsYY4iTwhz2urXfkBJSY1QBxEjCsf9-JSRA48QzGWznEiy9bvV73Q2SMsobzNpAnTvYo5_Q9Cj_EQRZixvIP6DIwuHJDPU9ozlESbFN4pfdplxvN2WxS2iSxlEJ6Roo4CQLB5jBN9BwcQ76lqk9-pf9g_I0SeI0C-3EgCG9ENCq_65Bf5kfLI6k64OuxgQaPbFHUmHFCMqjLDRTA4ZL808_GFYBFqTao9MufUu3KGgwqViruXZk9TNOVs9PG5RXxyYLDdjZFZyrgMJxjyqKwk-DhAre2PEstItlJWDVCxhXxqRjoyHuGHFgH5UZJg2nOhbSS6U96uCUiRVOmCgUkArI-x61vAXkXBl4HZS4rgts5kouCkZRbhKXbrW0Zt4uNYpBak7eA16WErRcvSIucN6-dfwDhJ7JKUgl-FmT8QYdSIAhnuugFRZqgLghByACy-oXF3bETHeNC1z2soOWrhRf6fQH0OKiBmrITfp6EMrk-2dMFlp3mU4CI5PUmnqNFRd52EsRFqwNjRoreZYKmpXNexZOKGs0rGCLvmQ1oMD63CMz4dQ2MMGOIALTA647nJHAHzpBupbAJSicbCTvBYHAuN2jUIpjeGxkqHtpoBU9sebgobWoB3B1daQYBUUv9RMTinEPhinVGZBu9Y4wHfHQuXu0Pq31nzPUP3SRy5orO4GCsm-J9mWBk9ihicU9E97q1NW1Juq5Zy2FkzZCQ43WwyishE785OS3htFnw1XHhZrFtcVstb3AfNKHVFhKJge3BmHYROtlAq09gTaXAgW6ThSbx3g7azbz_Y4Am8cIsPEEiO4uQLSUbfwYtrHHdnN3tpulbLePYbv12MZ3ZxsvZZs8hm3isd3ene12Kdv0MWxTj21yd7bJUrbPj2H77LFN7842Xcp29xi2O4_t893ZPi9l-_IYti8e293tbOPHfYKj9YM2IWtPgpe7S_BXH-FeFl9s1oYt8KnSASyJbfOtLeSfY5NYYS-4G2WKyhu-3nZHvZIgGK5vjCleJg9rFYhSn1zdGoVg9ABeKWISuCj0x3HzmmxfIX1dwyuFV5x8PmFYe-PH3wjbgvZJL6vP6FskJ07jIW7Qd_Svzuiyh-wMk3hKhWukCXnRlB505hFab2MUdn5OveQ1_DGGy_X9xBkHo7sKt-2kqL6iOF3x58R2YXNxeDJN-HTo9cn4DR_0bcXT9QPLRXnOtTM0tc3JGKr_erDBTQXW9WM0yhyelTM174grCw-vj6v-B49feG94L8HZdXJuRB_zDueCY0G_gB0E7ipGJvItmcOrmT63jxdSUt9dwHzgDEfD8Walp4wHjA7HQmvhH8azI6PAv-6Mg34xHQVutGka7_TGuwJM3flSsAaL8x6dQd7-bo-u9o4XnbksK_StDuft-AZ35bRk-eRbrTsvaS9XplsV_Tg4zn_8D29Ll_AeFAAA"/>
        </meta_attributes>
        <utilization id="web-utilization">
          <nvpair id="web-utilization-hv_memory" name="hv_memory" value="64"/>
          <nvpair id="web-utilization-cpu" name="cpu" value="1"/>
        </utilization>
      </primitive>
      <primitive id="host3" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="host3-instance_attributes">
          <nvpair id="host3-instance_attributes-server" name="server" value="10.77.0.3"/>
        </instance_attributes>
        <operations>
          <op id="host3-monitor-10s" name="monitor" interval="10s" timeout="30s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="on-hosts" rsc="web">
        <rule score="-INFINITY" id="on-hosts-rule">
          <expression operation="ne" attribute="#kind" value="cluster" id="on-hosts-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="first" rsc="web" score="100" node="host1"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair id="rsc-options-resource-stickiness" name="resource-stickiness" value="1"/>
      </meta_attributes>
    </rsc_defaults>
    <op_defaults>
      <meta_attributes id="op-options">
        <nvpair id="op-options-timeout" name="timeout" value="60s"/>
      </meta_attributes>
    </op_defaults>
    <alerts>
      <alert id="chat" path="/bin/true">
        <instance_attributes id="chat-instance_attributes">
          <nvpair id="chat-instance_attributes-password-url" name="password-url" value="http://127.0.0.1:9/sample"/>
        </instance_attributes>
        <meta_attributes id="chat-meta_attributes">
          <nvpair id="chat-meta_attributes-hafen-type" name="hafen-type" value="webhook"/>
        </meta_attributes>
        <select>
          <select_attributes>
            <attribute id="chat-select" name="hafen-never-set"/>
          </select_attributes>
        </select>
      </alert>
      <alert id="mail" path="/bin/true">
        <instance_attributes id="mail-instance_attributes">
          <nvpair id="mail-instance_attributes-recipients" name="recipients" value="ops@example.org"/>
          <nvpair id="mail-instance_attributes-from" name="from" value="hafen@example.org"/>
          <nvpair id="mail-instance_attributes-smtp" name="smtp" value="127.0.0.1:9"/>
          <nvpair id="mail-instance_attributes-tls" name="tls" value="starttls"/>
          <nvpair id="mail-instance_attributes-user" name="user" value="hafen"/>
          <nvpair id="mail-instance_attributes-password" name="password" value="sample-password"/>
        </instance_attributes>
        <meta_attributes id="mail-meta_attributes">
          <nvpair id="mail-meta_attributes-hafen-type" name="hafen-type" value="mail"/>
        </meta_attributes>
        <select>
          <select_attributes>
            <attribute id="mail-select" name="hafen-never-set"/>
          </select_attributes>
        </select>
      </alert>
      <alert id="page" path="/bin/true">
        <instance_attributes id="page-instance_attributes">
          <nvpair id="page-instance_attributes-command" name="command" value="/bin/true"/>
        </instance_attributes>
        <meta_attributes id="page-meta_attributes">
          <nvpair id="page-meta_attributes-hafen-type" name="hafen-type" value="command"/>
        </meta_attributes>
        <select>
          <select_attributes>
            <attribute id="page-select" name="hafen-never-set"/>
          </select_attributes>
        </select>
      </alert>
    </alerts>
  </configuration>
  <status>
    <node_state id="1" uname="host1" in_ccm="true" crmd="online" crm-debug-origin="hafen" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-.feature-set" name="#feature-set" value="3.20.0"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence-hafen_lab" class="stonith" type="fence_hafen_lab">
            <lrm_rsc_op id="fence-hafen_lab_last_0" operation_key="fence-hafen_lab_start_0" operation="start" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="2:1:0:1a36b616-794c-4e9c-97d3-adca8bb302fe" transition-magic="0:0;2:1:0:1a36b616-794c-4e9c-97d3-adca8bb302fe" exit-reason="" on_node="host1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798989078" exec-time="29" queue-time="0" op-digest="328b0f4937d9e2c1f1ce15b4d5c4a4e0"/>
            <lrm_rsc_op id="fence-hafen_lab_monitor_60000" operation_key="fence-hafen_lab_monitor_60000" operation="monitor" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="1:1:0:1a36b616-794c-4e9c-97d3-adca8bb302fe" transition-magic="0:0;1:1:0:1a36b616-794c-4e9c-97d3-adca8bb302fe" exit-reason="" on_node="host1" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1798989078" exec-time="34" queue-time="0" op-digest="08870b80455e150ad50526bdf5fab92f"/>
          </lrm_resource>
          <lrm_resource id="web" class="ocf" provider="hafen" type="libvirt">
            <lrm_rsc_op id="web_last_0" operation_key="web_monitor_0" operation="monitor" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="4:3:7:1a36b616-794c-4e9c-97d3-adca8bb302fe" transition-magic="0:7;4:3:7:1a36b616-794c-4e9c-97d3-adca8bb302fe" exit-reason="" on_node="host1" call-id="5" rc-code="7" op-status="0" interval="0" last-rc-change="1798989080" exec-time="20" queue-time="0" op-digest="8894a4b3e6ddb6b62ba61dd9893610cd" op-force-restart="  config name uri  " op-restart-digest="32f15b184196e7cb2804700f81cac28a"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="host2" in_ccm="true" crmd="online" crm-debug-origin="hafen" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-.feature-set" name="#feature-set" value="3.20.0"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence-hafen_lab" class="stonith" type="fence_hafen_lab">
            <lrm_rsc_op id="fence-hafen_lab_last_0" operation_key="fence-hafen_lab_monitor_0" operation="monitor" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="3:1:7:1a36b616-794c-4e9c-97d3-adca8bb302fe" transition-magic="0:7;3:1:7:1a36b616-794c-4e9c-97d3-adca8bb302fe" exit-reason="" on_node="host2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798989078" exec-time="0" queue-time="0" op-digest="328b0f4937d9e2c1f1ce15b4d5c4a4e0"/>
          </lrm_resource>
          <lrm_resource id="web" class="ocf" provider="hafen" type="libvirt">
            <lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" crm-debug-origin="hafen" crm_feature_set="3.20.0" transition-key="2:3:0:1a36b616-794c-4e9c-97d3-adca8bb302fe" transition-magic="0:0;2:3:0:1a36b616-794c-4e9c-97d3-adca8bb302fe" exit-reason="" on_node="host2" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1798989081" exec-time="1105" queue-time="0" op-digest="8894a4b3e6ddb6b62ba61dd9893610cd" op-force-restart="  config name uri  " op-restart-digest="32f15b184196e7cb2804700f81cac28a"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state remote_node="true" id="host3" uname="host3" crm-debug-origin="hafen" in_ccm="false" hafen_remote="doubted">
      <transient_attributes id="host3">
        <instance_attributes id="status-host3"/>
      </transient_attributes>
      <lrm id="host3">
        <lrm_resources/>
      </lrm>
    </node_state>
  </status>
</cib>
