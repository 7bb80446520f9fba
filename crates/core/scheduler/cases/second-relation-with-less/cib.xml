<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="5" num_updates="0" admin_epoch="0" have-quorum="true" execution-date="1700000000">
  
  
  <configuration>
    
    
    <crm_config/>
    
    
    <nodes>
      
      
      <node id="3" uname="node3"/>
      
    
    </nodes>
    
    
    <resources>
      
      
      <primitive id="fence1" class="stonith" type="fence_xvm"/>
      
      
      <primitive id="rsc2" class="ocf" provider="pacemaker" type="Dummy"/>
      
    
    </resources>
    
    
    <constraints>
      
      
      <rsc_order id="ord-25" kind="Optional" first="fence1" then="rsc2"/>
      
      
      <rsc_order id="ord-26">
        
        
        <resource_set id="rset-27">
          
          
          <resource_ref id="fence1"/>
          
        
        </resource_set>
        
        
        <resource_set id="rset-28">
          
          
          <resource_ref id="rsc2"/>
          
        
        </resource_set>
        
      
      </rsc_order>
      
    
    </constraints>
    
  
  </configuration>
  
  
  <status>
    
    
    <node_state id="3" uname="node3" in_ccm="true" crmd="online" join="member" expected="member">
      
      
      <lrm id="3">
        
        
        <lrm_resources>
          
          
          <lrm_resource id="rsc2" class="ocf" provider="pacemaker" type="Dummy">
            
            
            <lrm_rsc_op id="rsc2_monitor_10000" operation="monitor" crm_feature_set="3.20.0" transition-key="57:19:0:0a0a0a0a-0000-4000-8000-000000000000" call-id="54" rc-code="0" op-status="0" interval="10000"/>
            
          
          </lrm_resource>
          
        
        </lrm_resources>
        
      
      </lrm>
      
    
    </node_state>
    
  
  </status>
  

</cib>
