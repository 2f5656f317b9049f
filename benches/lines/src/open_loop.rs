//! Calls in an open loop: each begins at its scheduled time, whether or not the calls before it were answered.
//!
//! A call's latency counts from that time. So a stall shows in all the calls that it delays, where a closed loop would
//! record one slow call for each caller. Timers have steps of 1 ms, here and in Erlang, and their delay counts too.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::callers::{Caller, WARM_UP, latencies};
use crate::{Failure, Figures, Line};

/// Makes `rate` calls a second for as long as the command says, each by a caller of its own. The figures have the rate
/// of the calls that ended in that time, and the p99.9 in the place of the median.
///
/// # Errors
///
/// When a call failed.
pub async fn run<C: Caller>(
    command: &Line,
    make: impl Fn(usize) -> Result<C, Failure>,
) -> Result<Figures, Failure> {
    let length = Duration::from_secs_f64(command.number("seconds")?);
    let period = Duration::from_secs(1).checked_div(command.number("rate")?).ok_or("a rate of 0")?;
    let began = Instant::now();
    let count_from = began + WARM_UP;
    let until = count_from + length;

    let mut calls = Vec::new();
    let schedule = (0..).map(|number| began + period * number).take_while(|due| *due < until);
    for (number, due) in schedule.enumerate() {
        let mut caller = make(number)?;
        sleep_until(due).await;
        calls.push((due, tokio::spawn(async move { caller.call().await.map(|()| Instant::now()) })));
    }

    let mut nanos = latencies()?;
    let mut ended_in_time = 0;
    for (due, call) in calls {
        let ended = call.await??;
        if due >= count_from {
            nanos.saturating_record((ended - due).as_nanos() as u64);
            ended_in_time += u32::from(ended <= until);
        }
    }
    Ok(Figures {
        per_second: f64::from(ended_in_time) / length.as_secs_f64(),
        p50_micros: nanos.value_at_quantile(0.999) as f64 / 1e3,
        ..Figures::default()
    })
}
