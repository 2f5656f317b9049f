//! All that differs between Linux, macOS and Windows. Besides this module, only `ownership` asks which system it runs on.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;

#[cfg(unix)]
pub(crate) use unix::*;
#[cfg(windows)]
pub(crate) use windows::*;

/// Options with which a new file is accessible to its owner only. On Windows it inherits the rights of its folder.
#[must_use]
pub fn private_file() -> OpenOptions {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.write(true);
    options
}

/// As [`private_file`], for a directory and its parents.
pub fn create_private_dir(dir: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(dir)
}

#[cfg(target_os = "linux")]
pub(crate) fn boot_id() -> Option<String> {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()
}

#[cfg(target_os = "macos")]
pub(crate) fn boot_id() -> Option<String> {
    use sysctl::Sysctl as _;
    sysctl::Ctl::new("kern.bootsessionuuid").ok()?.value_string().ok()
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
pub(crate) fn boot_id() -> Option<String> {
    None
}

#[cfg(target_os = "linux")]
pub(crate) fn drop_cache(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn drop_cache(_file: &File) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

fn grow_to(file: &File, bytes: u64) -> io::Result<()> {
    if file.metadata()?.len() < bytes { file.set_len(bytes) } else { Ok(()) }
}

#[cfg(unix)]
mod unix {
    use std::fs::{File, Metadata};
    use std::io;
    use std::os::unix::fs::{FileExt as _, MetadataExt as _};
    use std::path::Path;

    use rustix::fs::{FallocateFlags, SeekFrom, fallocate, seek, statvfs};
    use rustix::io::Errno;

    pub(crate) fn read_exact_at(file: &File, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        file.read_exact_at(bytes, offset)
    }

    pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
        file.write_all_at(bytes, offset)
    }

    pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    pub(crate) fn is_same_file(one: &Metadata, other: &Metadata) -> bool {
        (one.dev(), one.ino()) == (other.dev(), other.ino())
    }

    pub(crate) fn free_bytes(dir: &Path) -> io::Result<u64> {
        let volume = statvfs(dir)?;
        // A file system without a size, such as ramfs, reports no free blocks either.
        if volume.f_blocks == 0 {
            return Err(io::ErrorKind::Unsupported.into());
        }
        Ok(volume.f_bavail.saturating_mul(volume.f_frsize))
    }

    pub(crate) fn capacity_bytes(dir: &Path) -> io::Result<u64> {
        let volume = statvfs(dir)?;
        Ok(volume.f_blocks.saturating_mul(volume.f_frsize))
    }

    pub(crate) fn reserve(file: &File, bytes: u64) -> io::Result<()> {
        // On macOS `fallocate` sets the length, so it would cut a longer file.
        if cfg!(target_os = "macos") && file.metadata()?.len() >= bytes {
            return Ok(());
        }
        let unsupported = [Errno::OPNOTSUPP, Errno::NOTSUP, Errno::NOSYS, Errno::INVAL];
        match fallocate(file, FallocateFlags::empty(), 0, bytes) {
            // A sparse file behaves the same, but the volume may fill up while it is written.
            Err(error) if unsupported.contains(&error) => super::grow_to(file, bytes),
            reserved => Ok(reserved?),
        }
    }

    pub(crate) fn hole_bytes_before(file: &File, end: u64) -> u64 {
        let mut bytes = 0;
        let mut at = 0;
        while let Some(hole) = seek(file, SeekFrom::Hole(at)).ok().filter(|hole| *hole < end) {
            // It fails if no data follows.
            at = seek(file, SeekFrom::Data(hole)).unwrap_or(end).clamp(hole + 1, end);
            bytes += at - hole;
        }
        bytes
    }
}

#[cfg(windows)]
mod windows {
    use std::fs::File;
    use std::io::{self, Read, Write};
    use std::os::windows::fs::{FileExt as _, OpenOptionsExt as _};
    use std::path::Path;
    use std::sync::Once;

    pub(crate) use fs4::{available_space as free_bytes, total_space as capacity_bytes};

    /// Without this flag a directory cannot be opened.
    const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;

    /// A position of one caller in a file that several threads use.
    struct Position<'f> {
        file: &'f File,
        offset: u64,
    }

    impl Read for Position<'_> {
        fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
            self.file.seek_read(bytes, self.offset).inspect(|count| self.offset += *count as u64)
        }
    }

    impl Write for Position<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.file.seek_write(bytes, self.offset).inspect(|count| self.offset += *count as u64)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    pub(crate) fn read_exact_at(file: &File, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        Position { file, offset }.read_exact(bytes)
    }

    pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
        Position { file, offset }.write_all(bytes)
    }

    pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
        static WARNED: Once = Once::new();
        let opened = File::options().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(dir);
        match opened.and_then(|dir| dir.sync_all()) {
            Err(error)
                if matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::Unsupported) =>
            {
                WARNED.call_once(|| {
                    tracing::warn!(%error, "a directory cannot be synced, so a power failure can lose new files");
                });
                Ok(())
            }
            synced => synced,
        }
    }

    /// The standard library gives no id of a file here.
    pub(crate) fn is_same_file(_one: &std::fs::Metadata, _other: &std::fs::Metadata) -> bool {
        true
    }

    /// A file is not sparse unless a program asks for that, so its length is reserved.
    pub(crate) fn reserve(file: &File, bytes: u64) -> io::Result<()> {
        super::grow_to(file, bytes)
    }

    pub(crate) fn hole_bytes_before(_file: &File, _end: u64) -> u64 {
        0
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    #[test]
    fn a_file_system_without_a_size_is_not_full() {
        assert_eq!(super::free_bytes("/proc".as_ref()).unwrap_err().kind(), std::io::ErrorKind::Unsupported);
    }
}
