//! A list in a file that another program may be writing.

use std::path::PathBuf;

use parking_lot::Mutex;

use crate::address::parse_lines;
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};
use crate::text_file::read_file;

pub(crate) struct FileList {
    path: PathBuf,
    last_good: Mutex<Option<Vec<String>>>,
}

impl FileList {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, last_good: Mutex::default() }
    }

    async fn read(&self) -> Result<Vec<String>, DiscoveryError> {
        let source = self.path.display().to_string();
        let list = parse_lines(&source, &read_file(&self.path).await?)?;
        if list.is_empty() {
            return Err(DiscoveryError(format!("{source} has no address; write one HOST:PORT per line")));
        }
        Ok(list)
    }
}

impl Discovery for FileList {
    fn discover<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        Box::pin(async {
            let read = self.read().await;
            let mut last_good = self.last_good.lock();
            match (read, last_good.as_ref()) {
                (Ok(list), _) => Ok(last_good.insert(list).clone()),
                (Err(error), Some(list)) => {
                    tracing::warn!(%error, "discovery keeps the last good list of its file");
                    Ok(list.clone())
                }
                (Err(error), None) => Err(error),
            }
        })
    }
}
