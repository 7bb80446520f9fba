//! Two fake Xen hosts.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

use hafen_sys::Deadline;
use tempfile::TempDir;

pub(crate) const BIN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/commands/xen/bin");
const INFO: &str =
    "virt_caps : pv shadow\ntotal_memory : 2048\nfree_memory : 1024\nxen_commandline : dom0_mem=768M\n";
const CONFIG: &str = r#"[{"config": {"c_info": {"type": "pv"}, "b_info": {"max_memkb": 1048576},
    "disks": [{"pdev_path": "/dev/null"}], "nics": [{"bridge": "lo"}]}}]"#;
const CIB: &str = r#"<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
<nodes><node id="2" uname="far"><instance_attributes id="i"><nvpair id="n" name="fast" value="b"/></instance_attributes></node></nodes>
<resources><primitive id="vm" class="ocf" provider="hafen" type="xen"/></resources><constraints/></configuration><status/></cib>"#;

#[derive(Clone)]
pub(crate) struct Host {
    top: Rc<TempDir>,
    name: &'static str,
    parameters: Vec<(String, String)>,
}

/// The hosts `a` and `b`. The resource is `vm`, its file `guest.cfg`, and its domain `web`.
pub(crate) fn hosts() -> [Host; 2] {
    let top = Rc::new(tempfile::tempdir().expect("a folder"));
    ["a", "b"].map(|name| {
        let host = Host { top: top.clone(), name, parameters: Vec::new() };
        host.write("sys/hypervisor/properties/features", "000028f0\n");
        fs::create_dir(host.path("domains")).expect("a folder");
        for (file, text) in
            [("info", INFO), ("config.json", CONFIG), ("cib.xml", CIB), ("guest.cfg", "name = 'web'\n")]
        {
            host.write(file, text);
        }
        host.with("xmfile", &host.path("guest.cfg").to_string_lossy()).with("CRM_meta_migrate_target", "b")
    })
}

impl Host {
    pub(crate) fn with(&self, name: &str, value: &str) -> Self {
        let mut host = self.clone();
        host.parameters.push((format!("OCF_RESKEY_{name}"), value.to_owned()));
        host
    }

    /// Sets a short timeout, for actions that run until it expires.
    pub(crate) fn hurried(&self) -> Self {
        self.with("CRM_meta_timeout", "600")
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.top.path().join(self.name).join(file)
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        fs::create_dir_all(self.path(file).parent().expect("a parent")).expect("a folder");
        fs::write(self.path(file), text).expect("a file");
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap_or_default()
    }

    pub(crate) fn remove(&self, file: &str) {
        fs::remove_file(self.path(file)).expect("it was there");
    }

    pub(crate) fn domains(&self) -> String {
        (1..10).map(|id| self.read(&format!("domains/{id}"))).collect::<String>().trim().to_owned()
    }

    #[track_caller]
    pub(crate) fn await_domains(&self, wanted: &str) {
        Deadline::after(Duration::from_secs(30)).poll(|| (self.domains() == wanted).then_some(()));
        assert_eq!(self.domains(), wanted);
    }

    pub(crate) fn command(&self, action: &str) -> Command {
        self.hafen(&["ocf", "xen", action])
    }

    pub(crate) fn hafen(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
        command.args(arguments).envs(self.parameters.clone());
        command.env("PATH", format!("{BIN}:/usr/bin:/bin")).env("OCF_RESOURCE_INSTANCE", "vm");
        for (variable, file) in
            [("XEN_HOST", ""), ("HA_RSCTMP", "run"), ("HAFEN_SYSFS", "sys"), ("CIB_file", "cib.xml")]
        {
            command.env(variable, self.path(file));
        }
        command
    }

    #[track_caller]
    pub(crate) fn expect_stderr(&self, action: &str, status: i32, words: &str) -> &Self {
        let output = self.command(action).output().expect("it runs");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(status), "{action}: {stderr}\n{}", self.read("calls"));
        assert!(stderr.contains(words), "{action} does not say '{words}': {stderr}");
        self
    }

    #[track_caller]
    pub(crate) fn gives(&self, action: &str, status: i32) -> &Self {
        self.expect_stderr(action, status, "")
    }
}
