//! After a failed sync the page cache may hold data that the disk lacks, and that no later sync writes.

use std::io;

use super::files::DiskFile;

/// A copy-on-write file system needs this much free space for the rewriting.
const STEP_BYTES: u64 = 1 << 20;

/// Makes sure that what is read from the file from now on is on the disk. Nobody may write to it meanwhile.
pub(crate) fn match_disk(file: &dyn DiskFile) -> io::Result<()> {
    match file.drop_cache() {
        Err(error) if error.kind() == io::ErrorKind::Unsupported => write_again(file),
        dropped => dropped,
    }
}

/// A crash in between does no harm: each sector gets the content that it has, or that it was meant to get.
fn write_again(file: &dyn DiskFile) -> io::Result<()> {
    let length = file.len()?;
    for start in (0..length).step_by(STEP_BYTES as usize) {
        let end = length.min(start + STEP_BYTES);
        let mut bytes = vec![0; (end - start) as usize];
        file.read_exact_at(&mut bytes, start)?;
        let is_hole = bytes.iter().all(|byte| *byte == 0)
            && file.hole_bytes_before(end) == file.hole_bytes_before(start) + (end - start);
        if !is_hole {
            file.write_all_at(&bytes, start)?;
            file.sync_data()?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use parking_lot::Mutex;

    use super::*;

    /// A file whose sync has failed: its cache counts as clean.
    #[derive(Debug)]
    struct Unsynced {
        cache: Vec<u8>,
        dirty: Mutex<Vec<Range<usize>>>,
        disk: Mutex<Vec<u8>>,
    }

    impl DiskFile for Unsynced {
        fn len(&self) -> io::Result<u64> {
            Ok(self.cache.len() as u64)
        }

        fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
            io::Read::read_exact(&mut &self.cache[offset as usize..], bytes)
        }

        fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
            let range = offset as usize..offset as usize + bytes.len();
            assert!(self.cache[range.clone()] == *bytes, "the content must not change");
            self.dirty.lock().push(range);
            Ok(())
        }

        fn set_len(&self, _: u64) -> io::Result<()> {
            panic!("the length must not change")
        }

        fn reserve(&self, bytes: u64) -> io::Result<()> {
            self.set_len(bytes)
        }

        fn sync_data(&self) -> io::Result<()> {
            for range in self.dirty.lock().drain(..) {
                self.disk.lock()[range.clone()].copy_from_slice(&self.cache[range]);
            }
            Ok(())
        }

        fn drop_cache(&self) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }
    }

    #[test]
    fn a_cache_that_cannot_be_dropped_is_written_to_the_disk() {
        let step = STEP_BYTES as usize;
        let cache = [vec![1; step], vec![0; step], vec![2; 7]].concat();
        let file = Unsynced { disk: Mutex::new(vec![9; cache.len()]), cache, dirty: Mutex::default() };
        match_disk(&file).unwrap();
        assert!(*file.disk.lock() == file.cache);
    }
}
