//! Waits for several futures in one task.

use futures::future::BoxFuture;

use crate::base::runtime::{self, Boxed};

/// The outputs of all futures, in their order. As `futures::future::join_all`, whose code is compiled only once here;
/// see decision 0030.
pub fn join_all<'a, T: Send + 'a>(
    futures: impl IntoIterator<Item: Future<Output = T> + Send + 'a>,
) -> Boxed<'a, Vec<T>> {
    let mut boxed: Vec<BoxFuture<'a, T>> = Vec::new();
    for future in futures {
        boxed.push(Box::pin(future));
    }
    runtime::boxed(outputs_of(boxed))
}

async fn outputs_of<T: Send>(futures: Vec<BoxFuture<'_, T>>) -> Vec<T> {
    let mut outputs: Vec<Option<T>> = Vec::new();
    outputs.resize_with(futures.len(), || None);

    let mut filling: Vec<BoxFuture<'_, ()>> = Vec::new();
    for (future, output) in futures.into_iter().zip(&mut outputs) {
        filling.push(Box::pin(async move { *output = Some(future.await) }));
    }
    finish_all(filling).await;

    outputs.iter_mut().filter_map(Option::take).collect()
}

fn finish_all(futures: Vec<BoxFuture<'_, ()>>) -> BoxFuture<'_, Vec<()>> {
    Box::pin(futures::future::join_all(futures))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_futures_run_at_once_and_their_outputs_keep_their_order() {
        for count in [0, 3, 100] {
            let started = runtime::now();
            let outputs = join_all((0..count).map(|place| async move {
                runtime::sleep(runtime::ms(count - place)).await;
                place
            }));

            assert_eq!(outputs.await, Vec::from_iter(0..count));
            assert_eq!(runtime::now() - started, runtime::ms(count));
        }
    }
}
