//! Lists the files in the log's folder: their size, and those that raft-engine has abandoned.
//!
//! raft-engine numbers the files of each kind. It opens the newest ones, and ignores all before a gap in their numbers.
//! It never deletes those. A gap appears if a power cut undoes only some deletions. It also appears if a kill hits a
//! log that reuses files, as those of releases up to 0.5.0 do.

use std::fs;
use std::io::Result;
use std::path::{Path, PathBuf};

/// The ends of the names, after the number and its dot.
const KINDS: [&str; 3] = ["raftlog", "rewrite", "raftlog.reserved"];

const DIGITS: usize = 16;

/// raft-engine ignores a name with fewer digits. Such a file must not look like a gap.
fn number_in(name: &str, kind: &str) -> Option<u64> {
    name.strip_suffix(kind)?.strip_suffix('.').filter(|digits| digits.len() == DIGITS)?.parse().ok()
}

/// Returns the files of one kind with their numbers, the oldest first.
fn list(folder: &Path, kind: &str) -> Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    for file in fs::read_dir(folder)? {
        let file = file?;
        let number = file.file_name().to_str().and_then(|name| number_in(name, kind));
        files.extend(number.map(|number| (number, file.path())));
    }
    files.sort_unstable();
    Ok(files)
}

/// No other thread may delete files at the same time.
pub fn total_bytes(folder: &Path) -> Result<u64> {
    let mut bytes = 0;
    for kind in KINDS {
        for (_, path) in list(folder, kind)? {
            bytes += fs::metadata(path)?.len();
        }
    }
    Ok(bytes)
}

/// Call this only for an open log that has passed its checks. In a log that has lost a file, the ones before the gap
/// hold data.
pub fn delete_abandoned(folder: &Path) -> Result<()> {
    for kind in KINDS {
        let files = list(folder, kind)?;
        let abandoned = match kind {
            "raftlog.reserved" => files.len(), // they wait for a reuse
            _ => files.windows(2).rposition(|pair| pair[0].0 + 1 != pair[1].0).map_or(0, |before_gap| before_gap + 1),
        };
        files[..abandoned].iter().try_for_each(|(_, path)| fs::remove_file(path))?;
    }
    Ok(())
}
