//! The file system for raft-engine. It records how long calls take, and writes zeros ahead of appends.

use std::fs::{File, OpenOptions};
use std::io::{Error, ErrorKind, Read, Result, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicI32, Ordering::Relaxed};
use std::sync::Arc;

use raft_engine::env::{FileSystem, Handle, Permission, WriteExt};
use rustix::fs::{fadvise, Advice};

use super::fail_stop;
use super::io_notes::IoNotes;

/// Zeros are written one page at a time. The kernel caches each write as one unit, and writes the whole unit to the
/// disk when a part of it changes.
const PAGE: usize = 4 << 10;

/// `write_again` syncs after this much, so that other users of the disk wait only briefly.
const PIECE: usize = 1 << 20;

#[derive(Default)]
pub struct NotedFiles {
    pub notes: Arc<IoNotes>,
}

/// An open file of the log.
pub struct NotedFile {
    file: File,
    notes: Arc<IoNotes>,
    /// The errno of a failed read; 0 if none has failed.
    read_error: AtomicI32,
}

/// A position in a file, for reads and writes.
pub struct Cursor {
    file: Arc<NotedFile>,
    offset: u64,
}

impl NotedFiles {
    fn noted(&self, file: Result<File>) -> Result<NotedFile> {
        Ok(NotedFile { file: file?, notes: self.notes.clone(), read_error: AtomicI32::new(0) })
    }
}

impl FileSystem for NotedFiles {
    type Handle = NotedFile;
    type Reader = Cursor;
    type Writer = Cursor;

    fn create<P: AsRef<Path>>(&self, path: P) -> Result<NotedFile> {
        // keeps the content of an existing file: raft-engine decides what becomes of it
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        self.noted(self.notes.call(|| {
            let file = options.open(&path)?;
            sync_folder_of(path.as_ref())?;
            Ok(file)
        }))
    }

    /// raft-engine calls this only while it opens the log, and for writing only with the newest files. An earlier
    /// process may have left data in them that never reached the disk.
    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> Result<NotedFile> {
        let writes = permission == Permission::ReadWrite;
        let file = OpenOptions::new().read(true).write(writes).open(path)?;
        if writes {
            write_again(&file)?;
        }
        self.noted(Ok(file))
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> Result<()> {
        self.notes.call(|| std::fs::remove_file(path))
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> Result<()> {
        self.notes.call(|| {
            std::fs::rename(from, &to)?;
            sync_folder_of(to.as_ref())
        })
    }

    fn new_reader(&self, file: Arc<NotedFile>) -> Result<Cursor> {
        Ok(Cursor { file, offset: 0 })
    }

    fn new_writer(&self, file: Arc<NotedFile>) -> Result<Cursor> {
        Ok(Cursor { file, offset: 0 })
    }
}

/// Writes the content of a file again, so that all that can be read is durable. After a failed fsync, the kernel keeps
/// the data in its cache and marks it as written. Reads return it, although it is not on the disk. Only an fsync after
/// new writes proves that it is.
///
/// The cached pages are dropped first. ext4 marks new blocks as *unwritten* until their first write succeeds, and reads
/// such blocks as zeros. A write to a page whose first write has failed does not remove that mark, although its fsync
/// succeeds. A write to a new page does.
fn write_again(file: &File) -> Result<()> {
    let _ = file.sync_data(); // can return an earlier error; that data is written again below
    let size = file.metadata()?.len();
    let offsets = (0..size).step_by(PIECE);
    let pieces = offsets.clone().map(|at| read_piece(file, at, size)).collect::<Result<Vec<_>>>()?;
    fadvise(file, 0, None, Advice::DontNeed)?; // the whole file: the kernel can keep pages at the edges of a range
    for (at, piece) in offsets.zip(pieces) {
        file.write_all_at(&piece, at)?;
        file.sync_data()?;
    }
    file.set_len(size)
}

/// Reads one piece, and fills its last page with zeros. To write a part of a page, the kernel reads that page from the
/// disk. Some systems refuse to read a block whose last write has failed.
fn read_piece(file: &File, at: u64, file_size: u64) -> Result<Vec<u8>> {
    let count = usize::try_from(file_size - at).map_or(PIECE, |rest| rest.min(PIECE));
    let mut piece = vec![0; count.next_multiple_of(PAGE)];
    file.read_exact_at(&mut piece[..count], at)?;
    Ok(piece)
}

/// raft-engine syncs the folder again itself. This call comes first, so that its duration is recorded.
fn sync_folder_of(file: &Path) -> Result<()> {
    File::open(file.parent().expect("the log has a folder"))?.sync_all()
}

impl Handle for NotedFile {
    /// Refuses to cut a file after a failed read. While raft-engine opens the log, it takes every error for the torn
    /// end that a crash leaves, and would cut off good data.
    fn truncate(&self, size: usize) -> Result<()> {
        match self.read_error.load(Relaxed) {
            0 => self.notes.call(|| self.file.set_len(size as u64)),
            number => Err(Error::from_raw_os_error(number)),
        }
    }

    fn file_size(&self) -> Result<usize> {
        usize::try_from(self.file.metadata()?.len()).map_err(|_| Error::from(ErrorKind::FileTooLarge))
    }

    /// Returns only if the data is durable. A failed fsync ends the process, because a second one could succeed
    /// although data is missing (ARCHITECTURE.md, rule 8).
    fn sync(&self) -> Result<()> {
        if let Err(error) = self.notes.fsync(|| self.file.sync_data()) {
            fail_stop(&format!("cannot sync the log to disk ({error})"));
        }
        Ok(())
    }
}

impl Read for Cursor {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        // not recorded: any thread reads, and only writes show a stalled disk
        let count = self.file.file.read_at(buffer, self.offset).inspect_err(|error| {
            if error.kind() != ErrorKind::Interrupted {
                self.file.read_error.store(error.raw_os_error().unwrap_or(libc::EIO), Relaxed);
            }
        })?;
        self.offset += count as u64;
        Ok(count)
    }
}

impl Write for Cursor {
    fn write(&mut self, data: &[u8]) -> Result<usize> {
        let count = self.file.notes.call(|| self.file.file.write_at(data, self.offset))?;
        self.offset += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}

impl Seek for Cursor {
    fn seek(&mut self, to: SeekFrom) -> Result<u64> {
        let (from, by) = match to {
            SeekFrom::Start(offset) => (offset, 0),
            SeekFrom::Current(by) => (self.offset, by),
            SeekFrom::End(by) => (self.file.file.metadata()?.len(), by),
        };
        self.offset = from.checked_add_signed(by).ok_or(ErrorKind::InvalidInput)?;
        Ok(self.offset)
    }
}

impl WriteExt for Cursor {
    fn truncate(&mut self, size: usize) -> Result<()> {
        Handle::truncate(&*self.file, size)?;
        self.offset = size as u64;
        Ok(())
    }

    /// Writes zeros, which later appends overwrite. Space that is only reserved would need no zeros. But an append into
    /// it changes metadata, because ext4 and XFS mark which parts were written. Its fsync then sometimes has to commit
    /// the journal of the file system as well.
    ///
    /// Median time of an append that grows the file, uses reserved space, or overwrites zeros: 1.6, 0.7 and 0.4 ms on
    /// an ext4 image of the lab, and 1.0, 0.9 and 0.9 ms outside the lab.
    ///
    /// raft-engine only logs an error of this call. That is safe: if the disk is full, the append or its fsync fails.
    fn allocate(&mut self, offset: usize, size: usize) -> Result<()> {
        let (mut at, end) = (offset, offset + size);
        self.file.notes.call(|| {
            while at < end {
                let piece = &[0; PAGE][..PAGE.min(end - at)];
                self.file.file.write_all_at(piece, at as u64)?;
                at += piece.len();
            }
            Ok(())
        })
    }
}
