use tabularaft::{Error, Node, Ring};

fn reachable_ring(node: &Node, role: Option<&str>) -> Result<Ring, Error> {
    let (membership, unreachable) = (node.membership()?, node.reachability().unreachable);
    let names = membership.available(role).map(|member| member.name.clone());
    Ok(names.filter(|name| !unreachable.contains(name)).collect())
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    node.when_up().await?;
    assert_eq!(reachable_ring(&node, None)?.node("room/7"), Some(node.name()));
    node.shutdown().await;
    Ok(())
}
