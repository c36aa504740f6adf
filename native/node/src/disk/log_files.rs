//! Lists the files in the log's folder: their size, and those that raft-engine has abandoned.
//!
//! raft-engine numbers the files of each kind. It opens the newest ones, and ignores all before a gap in their numbers.
//! It never deletes those. A gap appears if a power cut undoes only some deletions. It also appears if a kill hits a
//! log that reuses files, as those of releases up to 0.5.0 do.

use std::fs;
use std::io::Result;
use std::path::{Path, PathBuf};

/// The ends of the names, after the number and its dot.
const APPENDED: &str = "raftlog";
const REWRITTEN: &str = "rewrite";
const FOR_REUSE: &str = "raftlog.reserved";

const DIGITS: usize = 16;

/// Returns the files of one kind, with their numbers.
fn list(folder: &Path, kind: &str) -> Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    for file in fs::read_dir(folder)? {
        let path = file?.path();
        files.extend(number_in(&path, kind).filter(|_| path.is_file()).map(|number| (number, path)));
    }
    Ok(files)
}

fn number_in(path: &Path, kind: &str) -> Option<u64> {
    let digits = path.file_name()?.to_str()?.strip_suffix(kind)?.strip_suffix('.')?;
    digits.parse().ok().filter(|_| digits.len() == DIGITS)
}

/// No other thread may delete files at the same time.
pub fn total_bytes(folder: &Path) -> Result<u64> {
    let mut bytes = 0;
    for kind in [APPENDED, REWRITTEN, FOR_REUSE] {
        for (_, path) in list(folder, kind)? {
            bytes += fs::metadata(path)?.len();
        }
    }
    Ok(bytes)
}

/// Deletes the files before the first ones that raft-engine has opened, and all that wait for a reuse.
pub fn delete_abandoned(folder: &Path, first_appended: u64, first_rewritten: u64) -> Result<()> {
    for (kind, first_used) in [(APPENDED, first_appended), (REWRITTEN, first_rewritten), (FOR_REUSE, u64::MAX)] {
        for (number, path) in list(folder, kind)? {
            if number < first_used {
                fs::remove_file(path)?;
            }
        }
    }
    Ok(())
}
