<!DOCTYPE cib [<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;&a;&a;&a;&a;&a;&a;&a;">]>
<cib admin_epoch="0" epoch="1" num_updates="0"><configuration>&b;</configuration></cib>
