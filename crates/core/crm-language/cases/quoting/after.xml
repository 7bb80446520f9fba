<configuration>
  <crm_config/>
  <nodes>
    <node uname="n1" id="n1"/>
    <node uname="n2" id="n2"/>
  </nodes>
  <resources>
    <primitive id="a" class="ocf" provider="heartbeat" type="Dummy">
      <instance_attributes id="a-instance_attributes">
        <nvpair name="c33" value="x!y" id="a-instance_attributes-c33"/>
        <nvpair name="c35" value="x#y" id="a-instance_attributes-c35"/>
        <nvpair name="c36" value="x$y" id="a-instance_attributes-c36"/>
        <nvpair name="c37" value="x%y" id="a-instance_attributes-c37"/>
        <nvpair name="c38" value="x&amp;y" id="a-instance_attributes-c38"/>
        <nvpair name="c39" value="x'y" id="a-instance_attributes-c39"/>
        <nvpair name="c40" value="x(y" id="a-instance_attributes-c40"/>
        <nvpair name="c41" value="x)y" id="a-instance_attributes-c41"/>
        <nvpair name="c42" value="x*y" id="a-instance_attributes-c42"/>
        <nvpair name="c43" value="x+y" id="a-instance_attributes-c43"/>
        <nvpair name="c44" value="x,y" id="a-instance_attributes-c44"/>
        <nvpair name="c45" value="x-y" id="a-instance_attributes-c45"/>
        <nvpair name="c46" value="x.y" id="a-instance_attributes-c46"/>
        <nvpair name="c47" value="x/y" id="a-instance_attributes-c47"/>
        <nvpair name="c48" value="x0y" id="a-instance_attributes-c48"/>
        <nvpair name="c49" value="x1y" id="a-instance_attributes-c49"/>
        <nvpair name="c50" value="x2y" id="a-instance_attributes-c50"/>
        <nvpair name="c51" value="x3y" id="a-instance_attributes-c51"/>
        <nvpair name="c52" value="x4y" id="a-instance_attributes-c52"/>
        <nvpair name="c53" value="x5y" id="a-instance_attributes-c53"/>
        <nvpair name="c54" value="x6y" id="a-instance_attributes-c54"/>
        <nvpair name="c55" value="x7y" id="a-instance_attributes-c55"/>
        <nvpair name="c56" value="x8y" id="a-instance_attributes-c56"/>
        <nvpair name="c57" value="x9y" id="a-instance_attributes-c57"/>
        <nvpair name="c58" value="x:y" id="a-instance_attributes-c58"/>
        <nvpair name="c59" value="x;y" id="a-instance_attributes-c59"/>
        <nvpair name="c60" value="x&lt;y" id="a-instance_attributes-c60"/>
        <nvpair name="c61" value="x=y" id="a-instance_attributes-c61"/>
        <nvpair name="c62" value="x&gt;y" id="a-instance_attributes-c62"/>
        <nvpair name="c63" value="x?y" id="a-instance_attributes-c63"/>
        <nvpair name="c64" value="x@y" id="a-instance_attributes-c64"/>
        <nvpair name="c65" value="xAy" id="a-instance_attributes-c65"/>
        <nvpair name="c66" value="xBy" id="a-instance_attributes-c66"/>
        <nvpair name="c67" value="xCy" id="a-instance_attributes-c67"/>
        <nvpair name="c68" value="xDy" id="a-instance_attributes-c68"/>
        <nvpair name="c69" value="xEy" id="a-instance_attributes-c69"/>
        <nvpair name="c70" value="xFy" id="a-instance_attributes-c70"/>
        <nvpair name="c71" value="xGy" id="a-instance_attributes-c71"/>
        <nvpair name="c72" value="xHy" id="a-instance_attributes-c72"/>
        <nvpair name="c73" value="xIy" id="a-instance_attributes-c73"/>
        <nvpair name="c74" value="xJy" id="a-instance_attributes-c74"/>
        <nvpair name="c75" value="xKy" id="a-instance_attributes-c75"/>
        <nvpair name="c76" value="xLy" id="a-instance_attributes-c76"/>
        <nvpair name="c77" value="xMy" id="a-instance_attributes-c77"/>
        <nvpair name="c78" value="xNy" id="a-instance_attributes-c78"/>
        <nvpair name="c79" value="xOy" id="a-instance_attributes-c79"/>
        <nvpair name="c80" value="xPy" id="a-instance_attributes-c80"/>
        <nvpair name="c81" value="xQy" id="a-instance_attributes-c81"/>
        <nvpair name="c82" value="xRy" id="a-instance_attributes-c82"/>
        <nvpair name="c83" value="xSy" id="a-instance_attributes-c83"/>
        <nvpair name="c84" value="xTy" id="a-instance_attributes-c84"/>
        <nvpair name="c85" value="xUy" id="a-instance_attributes-c85"/>
        <nvpair name="c86" value="xVy" id="a-instance_attributes-c86"/>
        <nvpair name="c87" value="xWy" id="a-instance_attributes-c87"/>
        <nvpair name="c88" value="xXy" id="a-instance_attributes-c88"/>
        <nvpair name="c89" value="xYy" id="a-instance_attributes-c89"/>
        <nvpair name="c90" value="xZy" id="a-instance_attributes-c90"/>
        <nvpair name="c91" value="x[y" id="a-instance_attributes-c91"/>
        <nvpair name="c93" value="x]y" id="a-instance_attributes-c93"/>
        <nvpair name="c94" value="x^y" id="a-instance_attributes-c94"/>
        <nvpair name="c95" value="x_y" id="a-instance_attributes-c95"/>
        <nvpair name="c97" value="xay" id="a-instance_attributes-c97"/>
        <nvpair name="c98" value="xby" id="a-instance_attributes-c98"/>
        <nvpair name="c99" value="xcy" id="a-instance_attributes-c99"/>
        <nvpair name="c100" value="xdy" id="a-instance_attributes-c100"/>
        <nvpair name="c101" value="xey" id="a-instance_attributes-c101"/>
        <nvpair name="c102" value="xfy" id="a-instance_attributes-c102"/>
        <nvpair name="c103" value="xgy" id="a-instance_attributes-c103"/>
        <nvpair name="c104" value="xhy" id="a-instance_attributes-c104"/>
        <nvpair name="c105" value="xiy" id="a-instance_attributes-c105"/>
        <nvpair name="c106" value="xjy" id="a-instance_attributes-c106"/>
        <nvpair name="c107" value="xky" id="a-instance_attributes-c107"/>
        <nvpair name="c108" value="xly" id="a-instance_attributes-c108"/>
        <nvpair name="c109" value="xmy" id="a-instance_attributes-c109"/>
        <nvpair name="c110" value="xny" id="a-instance_attributes-c110"/>
        <nvpair name="c111" value="xoy" id="a-instance_attributes-c111"/>
        <nvpair name="c112" value="xpy" id="a-instance_attributes-c112"/>
        <nvpair name="c113" value="xqy" id="a-instance_attributes-c113"/>
        <nvpair name="c114" value="xry" id="a-instance_attributes-c114"/>
        <nvpair name="c115" value="xsy" id="a-instance_attributes-c115"/>
        <nvpair name="c116" value="xty" id="a-instance_attributes-c116"/>
        <nvpair name="c117" value="xuy" id="a-instance_attributes-c117"/>
        <nvpair name="c118" value="xvy" id="a-instance_attributes-c118"/>
        <nvpair name="c119" value="xwy" id="a-instance_attributes-c119"/>
        <nvpair name="c120" value="xxy" id="a-instance_attributes-c120"/>
        <nvpair name="c121" value="xyy" id="a-instance_attributes-c121"/>
        <nvpair name="c122" value="xzy" id="a-instance_attributes-c122"/>
        <nvpair name="c123" value="x{y" id="a-instance_attributes-c123"/>
        <nvpair name="c124" value="x|y" id="a-instance_attributes-c124"/>
        <nvpair name="c125" value="x}y" id="a-instance_attributes-c125"/>
        <nvpair name="c126" value="x~y" id="a-instance_attributes-c126"/>
        <nvpair name="e1" value="" id="a-instance_attributes-e1"/>
        <nvpair name="e2" value="x y" id="a-instance_attributes-e2"/>
        <nvpair name="e3" value="12" id="a-instance_attributes-e3"/>
        <nvpair name="e4" value="-inf" id="a-instance_attributes-e4"/>
        <nvpair name="e5" value="#u" id="a-instance_attributes-e5"/>
        <nvpair name="e6" value="a/b" id="a-instance_attributes-e6"/>
        <nvpair name="e7" value="http://x" id="a-instance_attributes-e7"/>
        <nvpair name="e8" value="true" id="a-instance_attributes-e8"/>
        <nvpair name="e9" value="x&quot;y" id="a-instance_attributes-e9"/>
      </instance_attributes>
    </primitive>
    <primitive id="st" class="stonith" type="null">
      <instance_attributes id="st-instance_attributes">
        <nvpair name="hostlist" value="n1" id="st-instance_attributes-hostlist"/>
      </instance_attributes>
    </primitive>
    <bundle id="bu">
      <podman image="x"/>
      <network>
        <port-mapping port="80" id="bu-0"/>
      </network>
    </bundle>
    <clone id="cl">
      <group id="gr" description="a b">
        <primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/>
      </group>
    </clone>
  </resources>
  <constraints/>
  <fencing-topology>
    <fencing-level target="n1" index="1" devices="st" id="fencing"/>
  </fencing-topology>
</configuration>
