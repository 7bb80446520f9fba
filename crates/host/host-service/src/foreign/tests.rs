mod compressed;

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::MetadataExt;
use std::process::Command;
use std::thread;
use std::time::Duration;

use hafen_operations::hypervisor::{
    Checksum, Content, HashKind, ImageFormat, Member, NewFile, Origin, qcow2_bytes,
};
use hafen_operations::images::{ImageKind, StoredImage};
use hafen_test_support::{require_program, require_root, test_process};
use hafen_vm_definition::DiskFormat;

use super::nbd::Export;
use super::target::Target;
use super::upload::{self, Upload};
use super::*;
use crate::files::Files;

/// Set for a test that runs in a mount namespace of its own.
const IN_NAMESPACE: &str = "HAFEN_TEST_IN_NAMESPACE";

/// A folder that only its owner may read. It has `disk.raw` of 8 MiB, with 1 MiB of data, and an empty folder `pool`.
struct Fixture(tempfile::TempDir);

impl Fixture {
    fn new() -> Option<Self> {
        let fixture = require_program("qemu-img").then(|| Self(tempfile::tempdir().expect("a folder")))?;
        fixture.run("mkdir pool; head -c 512K /dev/urandom >disk.raw; truncate -s 7680K disk.raw; head -c 512K /dev/urandom >>disk.raw");
        Some(fixture)
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        let output = Command::new("sh")
            .args(["-ec", &format!("umask 077; {script}")])
            .current_dir(self.0.path())
            .output()
            .expect("sh");
        let [out, err] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes).trim().to_owned());
        assert!(output.status.success(), "{script}: {out} {err}");
        out
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    fn source(&self, name: &str) -> ForeignImage {
        ForeignImage::file(&self.path(name), None)
    }

    /// Writes `pool/new` in place of an earlier one. After a failure, the pool must be empty.
    fn write(&self, content: Content, mib: u64, transfer: &Transfer) -> Result<(), String> {
        let (path, mut files) = (self.path("pool/new"), Files::default());
        let _ = fs::remove_file(&path);
        let written =
            files.write(&NewFile { path, mib, is_thin: true, content, ..NewFile::default() }, transfer);
        files.keep();
        assert_eq!(
            fs::read_dir(self.path("pool")).expect("a folder").count(),
            usize::from(written.is_ok()),
            "{written:?}"
        );
        written
    }

    fn convert(&self, source: ForeignImage, format: DiskFormat) -> Result<(), String> {
        self.write(Content::Converted { source, format }, 0, &Transfer::default())
    }

    fn store(&self, origin: Origin, checksum: Option<Checksum>) -> Result<StoredImage, String> {
        let transfer = Transfer::new(self.path("pool/new").into(), String::new(), self.0.path().to_owned());
        self.write(Content::Image { origin, checksum }, 0, &transfer)
            .map(|()| transfer.stored.get().expect("a record").clone())
    }

    fn sha256(&self, name: &str) -> Option<Checksum> {
        Checksum::new(HashKind::Sha256, &self.run(&format!("sha256sum {name}"))).ok()
    }

    fn fault(&self, name: &str) -> Option<ImageFault> {
        verdict(inspect(&self.source(name))).expect("a verdict").err()
    }
}

/// The name of an image, and the options that make it.
const KINDS: [(&str, &str); 11] = [
    ("plain.img", "raw"),
    ("plain.qcow2", "qcow2"),
    ("packed.qcow2", "qcow2 -c"),
    ("sparse.vmdk", "vmdk"),
    ("stream.vmdk", "vmdk -o subformat=streamOptimized"),
    ("flat.vmdk", "vmdk -o subformat=monolithicFlat"),
    ("split.vmdk", "vmdk -o subformat=twoGbMaxExtentSparse"),
    ("dynamic.vhd", "vpc -o force_size"),
    ("fixed.vhd", "vpc -o force_size,subformat=fixed"),
    ("plain.vhdx", "vhdx"),
    ("plain.vdi", "vdi"),
];

#[test]
fn an_image_in_chunks_is_joined_and_each_is_checked() {
    let Some(fixture) = Fixture::new() else { return };
    fixture
        .run("qemu-img convert -O vmdk -o subformat=streamOptimized disk.raw disk.vmdk; gzip -k disk.vmdk");
    for name in ["disk.raw", "disk.vmdk", "disk.vmdk.gz"] {
        let parts = fixture.run(&format!("split -n 3 -d {name} {name}.part; ls {name}.part*"));
        let chunk = |part: &str| ForeignImage { checksum: fixture.sha256(part), ..fixture.source(part) };
        let chunks: Vec<ForeignImage> = parts.lines().map(chunk).collect();
        let mut image = ForeignImage { chunks: chunks.clone(), checksum: None, ..chunks[0].clone() };
        assert_eq!(fixture.convert(image.clone(), DiskFormat::Raw), Ok(()), "{name}");
        fixture.run("cmp disk.raw pool/new");
        image.chunks[2].checksum = fixture.sha256(name);
        let why = fixture.convert(image, DiskFormat::Raw).expect_err(name);
        assert!(why.contains("checksum"), "{why}");
    }
}

#[test]
fn each_format_is_copied_with_its_holes_although_only_root_may_read_it() {
    let Some(fixture) = Fixture::new() else { return };
    for (name, options) in KINDS {
        let before = fixture.run(&format!("qemu-img convert -O {options} disk.raw {name}; cksum {name}"));
        let info = verdict(inspect(&fixture.source(name)));
        assert_eq!(info.map(|info| info.map(|info| info.virtual_bytes)), Ok(Ok(Some(8 << 20))), "{name}");
        for format in [DiskFormat::Raw, DiskFormat::Qcow2] {
            assert_eq!(fixture.convert(fixture.source(name), format), Ok(()), "{name}");
            fixture.run(&format!("qemu-img compare -f raw -F {format} disk.raw pool/new"));
            let allocated = fs::metadata(fixture.path("pool/new")).expect("a file").blocks() * 512;
            assert!(allocated < 2 << 20, "{name} as {format} takes {allocated} bytes");
        }
        assert_eq!(fixture.run(&format!("qemu-img check -q pool/new; cksum {name}")), before);
    }
}

#[test]
fn a_vmdk_with_grains_out_of_order_is_copied_as_qemu_reads_it() {
    let Some(fixture) = Fixture::new() else { return };
    // It has four tables, a last grain that is partly outside the disk, and a grain of zeros whose old data is still in the file.
    fixture.run(
        "qemu-img create -q -f vmdk -o zeroed_grain=on odd.vmdk 102404K
         qemu-io -c 'write -P 1 100M 4K' -c 'write -P 2 32740K 100K' -c 'write -P 3 0 256K' -c 'write -z 64K 64K' odd.vmdk",
    );
    assert_eq!(fixture.convert(fixture.source("odd.vmdk"), DiskFormat::Raw), Ok(()));
    fixture.run("qemu-img convert odd.vmdk odd.raw; cmp odd.raw pool/new");
}

#[test]
fn a_cut_off_image_leaves_nothing() {
    let Some(fixture) = Fixture::new() else { return };
    for (name, options) in KINDS.into_iter().skip(1) {
        let file = name.replace("flat.", "flat-flat.").replace("split.", "split-s001.");
        let cut = if name == "plain.vhdx" { "2M" } else { "200000" };
        fixture.run(&format!("qemu-img convert -O {options} disk.raw {name}; truncate -s -{cut} {file}"));
        let format = name.rsplit('.').next().and_then(|suffix| suffix.parse().ok());
        let why = fixture
            .convert(ForeignImage { format, ..fixture.source(name) }, DiskFormat::Raw)
            .expect_err(name);
        assert!(
            ["is cut off", "is damaged", "is not a vhd"].iter().any(|cause| why.contains(cause)),
            "{why}"
        );
    }
    assert_eq!(fixture.fault("fixed.vhd"), Some(ImageFault::Unrecognized));
}

#[test]
fn an_image_that_names_another_file_is_refused() {
    let Some(fixture) = Fixture::new() else { return };
    fixture.run(
        "qemu-img create -q -f qcow2 -b $PWD/disk.raw -F raw backed.qcow2; qemu-img create -q -f qcow2 -o data_file=data data.qcow2 1M
         qemu-img create -q -f vmdk base.vmdk 1M; qemu-img create -q -f vmdk -b base.vmdk -F vmdk child.vmdk
         mkdir in; cp disk.raw in/other.img; cp disk.raw Disk.VMDK; ln -s ../disk.raw in/link.vmdk; mkfifo in/pipe.vmdk",
    );
    for (name, fault) in [
        ("backed.qcow2", ImageFault::HasParent),
        ("child.vmdk", ImageFault::HasParent),
        ("data.qcow2", ImageFault::NamesOutsideFile("a data file".to_owned())),
        ("in/pipe.vmdk", ImageFault::NotPlain),
    ] {
        assert!(
            fixture
                .convert(fixture.source(name), DiskFormat::Raw)
                .is_err_and(|why| why.ends_with(&fault.to_string())),
            "{name}"
        );
        assert_eq!(fixture.fault(name), Some(fault), "{name}");
    }
    let describe = |file: &str, extents: &str| {
        fs::write(fixture.path(file), format!("createType=\"monolithicFlat\"\n{extents}\n")).expect("written")
    };
    for outside in [
        fixture.path("Disk.VMDK").as_str(),
        "../Disk.VMDK",
        "..\\Disk.VMDK",
        "other.img",
        "link.vmdk",
        "pipe.vmdk",
    ] {
        describe("in/own.vmdk", &format!("RW 16 FLAT \"{outside}\" 0"));
        let fault = fixture.fault("in/own.vmdk");
        assert!(
            matches!(fault, Some(ImageFault::NamesOutsideFile(_) | ImageFault::MissingExtent(_))),
            "{outside}: {fault:?}"
        );
    }
    describe("own.vmdk", "RW 1024 FLAT \"disk.vmdk\" 0\nRW 14336 ZERO\nRW 1024 FLAT \"./disk.vmdk\" 15360");
    assert_eq!(fixture.convert(fixture.source("own.vmdk"), DiskFormat::Qcow2), Ok(()));
    fixture.run("qemu-img compare disk.raw pool/new");
    // A guest's raw disk stays raw, whatever the guest has written to it.
    fixture.run("truncate -s 1M backed.qcow2");
    let raw = ForeignImage { format: Some(ImageFormat::Raw), ..fixture.source("backed.qcow2") };
    assert_eq!(fixture.convert(raw, DiskFormat::Raw), Ok(()));
    fixture.run("cmp backed.qcow2 pool/new");
}

#[test]
fn a_member_of_an_archive_is_unpacked_and_checked() {
    let Some(fixture) = Fixture::new() else { return };
    fixture
        .run("qemu-img convert -O vmdk -o subformat=streamOptimized disk.raw disk.vmdk; gzip -1k disk.vmdk");
    for name in ["disk.vmdk", "disk.vmdk.gz"] {
        let bytes = fixture
            .run(&format!("tar --format=ustar -cf all.ova {name} disk.raw; stat -c %s {name}"))
            .parse()
            .expect("a size");
        let member = Some(Member { name: name.to_owned(), offset: 512, bytes });
        let source =
            |checksum| ForeignImage { member: member.clone(), checksum, ..fixture.source("all.ova") };
        assert_eq!(fixture.convert(source(fixture.sha256(name)), DiskFormat::Raw), Ok(()));
        fixture.run("cmp disk.raw pool/new");
        let wrong = fixture.convert(source(fixture.sha256("disk.raw")), DiskFormat::Raw);
        assert!(wrong.as_ref().is_err_and(|why| why.contains("has the SHA-256 checksum")), "{wrong:?}");
        fixture.run("truncate -s 100K all.ova");
        assert!(fixture.convert(source(None), DiskFormat::Raw).is_err_and(|why| why.ends_with("is cut off")));
    }
}

#[test]
fn a_disk_has_the_size_that_is_wanted() {
    let Some(fixture) = Fixture::new() else { return };
    let transfer = Transfer::default();
    let size = || {
        fixture.run("qemu-img check -q pool/new; qemu-img info pool/new | grep -o 'virtual size: [0-9]* .iB'")
    };
    assert_eq!(
        (fixture.write(Content::EmptyQcow2, 2048, &transfer), size()),
        (Ok(()), "virtual size: 2 GiB".to_owned())
    );
    let content = Content::Converted { source: fixture.source("disk.raw"), format: DiskFormat::Qcow2 };
    assert_eq!(
        (fixture.write(content.clone(), 64, &transfer), size()),
        (Ok(()), "virtual size: 64 MiB".to_owned())
    );
    assert!(transfer.bytes().0 > 0, "no progress");
    fixture.run("mv pool/new large.qcow2");
    assert!(fixture.write(content.clone(), 7, &transfer).is_err_and(|why| why.contains("needs 8 MiB")));
    let exact = Content::Exact { source: fixture.source("large.qcow2"), bytes: 131_073 };
    assert_eq!(fixture.write(exact, 0, &transfer), Ok(()));
    fixture.run("head -c 131073 disk.raw | cmp - pool/new");
    transfer.cancel();
    assert!(fixture.write(content, 0, &transfer).is_err_and(|why| why.contains("cancelled")));
    for bytes in [1_u64 << 20, 100 << 30, 64 << 40] {
        let full = fixture
            .run(&format!("qemu-img measure -O qcow2 --size {bytes} | sed -n 's/fully allocated size: //p'"));
        assert!(full.parse::<u64>().expect("a size") <= qcow2_bytes(bytes), "{full}");
    }
}

#[test]
fn nothing_of_an_earlier_volume_shows_through() {
    let (file, transfer) =
        (hafen_sys::memory_file(&vec![0xff; 5 << 20]).expect("a file"), Transfer::default());
    let mut target = Target::of(file, 5 << 20, true, &transfer);
    let mut wanted = vec![0; 5 << 20];
    for at in [3_145_800, 700] {
        target.write(b"data", at as u64).expect("written");
        wanted[at..at + 4].copy_from_slice(b"data");
    }
    let mut unwritten = [1; 8];
    target.read(&mut unwritten, 4 << 20).expect("read");
    assert!(unwritten == [0; 8] && target.write(b"data", 5 << 20).is_err());
    assert!(target.window(5 << 20).expect("complete").at(0, 5 << 20) == Ok(wanted));
}

#[test]
fn an_image_is_unpacked_and_checked_before_it_is_kept() {
    let Some(fixture) = Fixture::new().filter(|_| ["xz", "zstd", "bzip2"].into_iter().all(require_program))
    else {
        return;
    };
    let file = |name: &str| Origin::File(fixture.path(name));
    fixture.run("qemu-img convert -O qcow2 disk.raw disk.qcow2");
    for program in ["gzip", "xz", "zstd", "bzip2"] {
        fixture.run(&format!("{program} -1 <disk.qcow2 >packed"));
        let stored = fixture.store(file("packed"), None).expect(program);
        assert_eq!(
            (stored.kind, stored.format, stored.virtual_bytes),
            (ImageKind::Disk, ImageFormat::Qcow2, 8 << 20)
        );
        assert_eq!(stored.checksum, fixture.sha256("packed"));
        fixture.run("cmp disk.qcow2 pool/new; truncate -s -100 packed");
        assert!(
            fixture.store(file("packed"), None).is_err_and(|why| why.contains("is damaged")),
            "{program}"
        );
    }
    // The file system states 32 blocks of 2048 bytes.
    let mut iso = vec![0; 65_536];
    iso[32_768..32_774].copy_from_slice(b"\x01CD001");
    (iso[32_768 + 80], iso[32_768 + 129]) = (32, 8);
    fs::write(fixture.path("cd"), &iso).expect("written");
    assert_eq!(fixture.store(file("cd"), None).map(|stored| stored.kind), Ok(ImageKind::Iso));
    fixture.run("truncate -s -2048 cd; truncate -s -9000 disk.qcow2; echo '<!DOCTYPE html>' >page; tar czf disk.tgz disk.raw");
    for (name, cause) in [
        ("cd", "is cut off"),
        ("disk.qcow2", "is cut off"),
        ("page", "a web page"),
        ("disk.tgz", "a tar archive"),
    ] {
        let stored = fixture.store(file(name), None);
        assert!(stored.as_ref().is_err_and(|why| why.contains(cause)), "{stored:?}");
    }
}

#[test]
fn a_full_pool_ends_a_copy_and_is_empty_afterwards() {
    let Some(fixture) = Fixture::new().filter(|_| require_root()) else { return };
    if std::env::var_os(IN_NAMESPACE).is_none() {
        let inner = test_process(module_path!(), "a_full_pool_ends_a_copy_and_is_empty_afterwards");
        let mut unshare = Command::new("unshare");
        unshare.arg("--mount").arg(inner.get_program()).args(inner.get_args()).env(IN_NAMESPACE, "1");
        let output = unshare.output().expect("unshare");
        assert!(output.status.success(), "{output:?}");
        return;
    }
    fixture.run("mount -t tmpfs -o size=700k tmpfs pool; qemu-img convert -O vmdk disk.raw disk.vmdk; gzip -1k disk.vmdk");
    for name in ["disk.raw", "disk.vmdk", "disk.vmdk.gz"] {
        let why = fixture.convert(fixture.source(name), DiskFormat::Raw).expect_err(name);
        assert!(why.contains("does not fit"), "{why}");
    }
    // Each of these would fit into the reserve.
    for is_thin in [true, false] {
        let (path, original) = (fixture.path("pool/new"), Some(fixture.path("large")));
        fixture.run("head -c 696K /dev/urandom >large");
        let plain = NewFile { path, original, is_thin, ..NewFile::default() };
        assert!(Files::default().make(&plain).is_err_and(|why| why.contains("are free")));
    }
    let copied = fixture.convert(fixture.source("large"), DiskFormat::Raw);
    assert!(copied.as_ref().is_err_and(|why| why.contains("does not fit")), "{copied:?}");
    fixture.run("umount pool");
}

/// Answers one request on the loopback with each head and body. Returns the address.
fn serve(responses: Vec<(String, Vec<u8>)>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    thread::spawn(move || {
        for (head, body) in responses {
            let mut socket = listener.accept().expect("a client").0;
            BufReader::new(&socket).lines().map_while(Result::ok).find(String::is_empty);
            let _ = socket.write_all(
                &[format!("HTTP/1.1 {head}\r\nConnection: close\r\n\r\n").into_bytes(), body].concat(),
            );
        }
    });
    address
}

#[test]
fn a_download_follows_redirects_and_is_whole_or_leaves_nothing() {
    let Some(fixture) = Fixture::new().filter(|_| require_program("curl")) else { return };
    let data = fs::read(fixture.path("disk.raw")).expect("read");
    let whole = (format!("200 OK\r\nContent-Length: {}", data.len()), data.clone());
    let moved = ("302 Found\r\nContent-Length: 0\r\nLocation: /moved".to_owned(), Vec::new());
    let direct = |responses| {
        let url = format!("http://me:secret@{}/disk?key=secret", serve(responses)).parse().expect("a URL");
        Origin::Url {
            url,
            proxies: vec![("no_proxy".to_owned(), hafen_operations::hypervisor::Url("*".to_owned()))],
        }
    };
    let proxy = format!("http://{}", serve(vec![whole.clone()])).parse().expect("a URL");
    // Only the proxy answers, since that port is never open.
    let url = "http://127.0.0.1:1/disk".parse().expect("a URL");
    for origin in [
        direct(vec![moved, whole.clone()]),
        Origin::Url { url, proxies: vec![("http_proxy".to_owned(), proxy)] },
    ] {
        assert_eq!(fixture.store(origin, fixture.sha256("disk.raw")).map(|stored| stored.bytes), Ok(8 << 20));
        fixture.run("cmp disk.raw pool/new");
    }
    let local = format!("302 Found\r\nContent-Length: 0\r\nLocation: file://{}", fixture.path("disk.raw"));
    for (response, cause) in [
        ((whole.0.clone(), data[..1 << 20].to_vec()), "was cut off"),
        (("404 Not Found\r\nContent-Length: 0".to_owned(), Vec::new()), "HTTP status 404"),
        ((local, Vec::new()), "unsafe protocol"),
        (whole, "has the SHA-256 checksum"),
    ] {
        let why = fixture
            .store(direct(vec![response]), Checksum::new(HashKind::Sha256, &"0".repeat(64)).ok())
            .expect_err(cause);
        assert!(why.starts_with("http://") && why.contains(cause) && !why.contains("secret"), "{why}");
    }
}

#[test]
fn an_upload_takes_repeated_chunks_and_ends_when_it_is_abandoned() {
    let Some(fixture) = Fixture::new() else { return };
    let mut data = Vec::new();
    File::open(fixture.path("disk.raw")).and_then(|mut file| file.read_to_end(&mut data)).expect("read");
    thread::scope(|scope| {
        let writer = scope.spawn(|| fixture.store(Origin::Upload(8 << 20), None));
        for (from, to, received) in [(0, 3, 3), (0, 3, 3), (5, 8, 3), (2, 8, 8)] {
            let send =
                || upload::send(fixture.0.path(), (from << 20) as u64, &data[from << 20..to << 20]).ok();
            assert_eq!(hafen_sys::Deadline::after(Duration::from_secs(100)).poll(send), Some(received << 20));
        }
        assert_eq!(joined(writer).map(|stored| stored.checksum), Ok(fixture.sha256("disk.raw")));
    });
    fixture.run("cmp disk.raw pool/new");
    let transfer = Transfer::default();
    let mut abandoned = Upload::listen(fixture.0.path(), 1, &transfer).expect("a socket");
    abandoned.timeout = Duration::ZERO;
    assert!(abandoned.read(&mut [0]).is_err_and(|error| error.to_string().contains("has sent nothing")));
}

#[test]
fn a_disk_that_is_smaller_than_described_is_refused() {
    let Some(fixture) = Fixture::new() else { return };
    fixture.run("qemu-img convert -O qcow2 disk.raw disk.qcow2; gzip -k disk.raw");
    for name in ["disk.raw", "disk.qcow2", "disk.raw.gz"] {
        let source = |mib: u64| ForeignImage {
            described: Some(hafen_vm_import::DescribedSize { bytes: mib << 20, rounding: 0 }),
            ..fixture.source(name)
        };
        assert_eq!(fixture.convert(source(7), DiskFormat::Raw), Ok(()));
        let why = fixture.convert(source(9), DiskFormat::Raw).expect_err(name);
        assert!(why.contains("8388608 bytes") && why.contains("9437184"), "{why}");
        assert_eq!(inspect(&source(9)).is_ok(), name == "disk.raw.gz");
    }
}
