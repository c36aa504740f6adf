//! Helpers for the tests of several modules.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::Arc;
use std::time::Duration;

use raft::eraftpb::Entry;

use crate::disk::log::Log;
use crate::link::tls::Credentials;
use crate::settings::StartError;

/// A temporary folder, which is removed when this value is dropped.
pub struct Folder(PathBuf);

impl Folder {
    pub fn new() -> Folder {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let name = format!("tinysns-node-{}-{}", std::process::id(), NEXT.fetch_add(1, Relaxed));
        let path = std::env::temp_dir().join(name);
        std::fs::create_dir_all(&path).expect("temporary files can be made");
        Folder(path)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Opens the log in this folder. A program that another test starts shares the locks of this process until its `exec`.
/// So the lock of a closed log can stay for a moment.
pub fn log_in(folder: &Folder) -> Arc<Log> {
    loop {
        match Log::open(&folder.path().join("log"), 16, 64) {
            Err(StartError::InUse(_)) => std::thread::sleep(Duration::from_millis(1)),
            opened => return Arc::new(opened.expect("it can be opened")),
        }
    }
}

/// Entries of term 1, each filled with its index.
pub fn entries(indexes: RangeInclusive<u64>, size: usize) -> Vec<Entry> {
    let data = |index| vec![index as u8; size].into();
    indexes.map(|index| Entry { index, term: 1, data: data(index), ..Entry::default() }).collect()
}

/// A certificate authority (CA). It makes certificates with the `openssl` command.
pub struct Authority(Folder);

impl Authority {
    pub fn new() -> Authority {
        let authority = Authority(Folder::new());
        authority.make("ca", &["-subj", "/CN=authority"]);
        authority
    }

    /// A certificate with a name like "h1.master.tinysns", and the names of members 1 to 3.
    pub fn credentials(&self, holder: &str) -> Credentials {
        let path = |name: &str| self.0.path().join(name);
        if !path(&format!("{holder}.pem")).exists() {
            let (ca, key) = (path("ca.pem"), path("ca.key"));
            let by = ["-CA", ca.to_str().expect("a plain path"), "-CAkey", key.to_str().expect("a plain path")];
            let name = format!("subjectAltName=DNS:{holder}");
            let of = ["-subj", "/CN=member", "-addext", &name, "-addext", "basicConstraints=critical,CA:FALSE"];
            self.make(holder, &[&by[..], &of[..]].concat());
        }
        credentials_in(self.0.path(), holder)
    }

    fn make(&self, name: &str, more: &[&str]) {
        let path = |end: &str| self.0.path().join(format!("{name}.{end}"));
        let made = Command::new("openssl")
            .args("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 99".split(' '))
            .args(more)
            .arg("-keyout")
            .arg(path("key"))
            .arg("-out")
            .arg(path("pem"))
            .output()
            .expect("Debian's ca-certificates bring openssl");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }
}

/// Credentials that an `Authority` has made in this folder.
fn credentials_in(folder: &Path, holder: &str) -> Credentials {
    Credentials {
        ca: folder.join("ca.pem"),
        certificate: folder.join(format!("{holder}.pem")),
        key: folder.join(format!("{holder}.key")),
        names: (1..4).map(|node| (node, format!("h{node}.master.tinysns"))).collect(),
    }
}
