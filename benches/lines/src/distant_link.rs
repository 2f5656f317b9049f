//! A relay on loopback that delays all bytes by half a round trip in each direction, on any kernel and without privileges.
//!
//! It ends TCP on both sides, so TCP's own handshake and slow start are not delayed. It uses threads, since tokio's timers
//! have steps of a millisecond.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

const READ_BYTES: usize = 256 << 10;
const READS_UNDER_WAY_MAX: usize = 4_096;

/// The address at which `target` is a round trip away; `target` itself for no delay. The relay ends with the process.
///
/// # Errors
///
/// When no port is free.
pub fn to(target: SocketAddr, round_trip: Duration) -> io::Result<SocketAddr> {
    if round_trip.is_zero() {
        return Ok(target);
    }

    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            // If the target is down, the dialer's connection is closed.
            let _ = connect(near, target, round_trip / 2);
        }
    });
    Ok(address)
}

fn connect(near: TcpStream, target: SocketAddr, delay: Duration) -> io::Result<()> {
    let far = TcpStream::connect(target)?;
    carry(near.try_clone()?, far.try_clone()?, delay)?;
    carry(far, near, delay)
}

fn carry(mut from: TcpStream, mut to: TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, under_way) = mpsc::sync_channel::<(Instant, Vec<u8>)>(READS_UNDER_WAY_MAX);

    thread::spawn(move || {
        let mut buffer = vec![0; READ_BYTES];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            let bytes = buffer.get(..count).unwrap_or_default().to_vec();
            if sender.send((Instant::now() + delay, bytes)).is_err() {
                break;
            }
        }
    });

    thread::spawn(move || {
        for (due, bytes) in under_way {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            if to.write_all(&bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Write);
    });
    Ok(())
}
