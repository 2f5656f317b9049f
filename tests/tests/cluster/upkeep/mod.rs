//! What a node needs to run for months: disk use that levels off, a status that is true, and files as people save them.

mod backups;
mod disk_use;
mod full_volumes;
mod held_views;
mod process;
mod status;
mod support;
