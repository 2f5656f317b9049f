//! One way to ask why a write was refused, and the two rules of a compound unique index for missing parts.

use serde::{Deserialize, Serialize};
use tabularaft::{Error, Record, Rejection};

use crate::records::support::{node, says};

#[derive(Record, Serialize, Deserialize, Clone)]
#[record(table = "user", copy = "ram")]
struct Former {
    #[key]
    id: u64,
    #[index(unique)]
    email: String,
    #[index(unique)]
    login: u64,
}

#[derive(Record, Serialize, Deserialize, Clone)]
#[record(table = "user", copy = "ram", version = 2)]
struct User {
    #[key]
    id: u64,
    #[index(unique)]
    #[serde(alias = "email")]
    mail: String,
    #[index(unique)]
    login: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "shop", copy = "ram")]
struct Shop {
    #[key]
    id: u64,
    #[index(unique)]
    mail: String,
}

fn user(id: u64, mail: &str) -> User {
    User { id, mail: mail.into(), login: id }
}

#[tokio::test]
async fn each_path_names_the_index_as_the_writers_type_does() {
    let node = node().await;
    node.create_table::<Former>().await.unwrap();
    node.create_table::<User>().await.unwrap();
    let (users, client) = (node.table::<User>().unwrap(), node.client());
    let remote = client.table::<User>().await.unwrap();
    users.insert_many([user(1, "ann"), user(2, "bob")]).await.unwrap();

    let (taken, writes) = (user(2, "ann"), users.no_wait());
    writes.insert(&taken).unwrap();
    let errors: [Error; 8] = [
        users.insert(&taken).await.unwrap_err().into(),
        users.modify(2, |user| user.mail = "ann".into()).await.err().unwrap().into(),
        users.insert_many([&taken]).await.unwrap_err().into(),
        users.query().update(|user| user.mail = "ann".into()).await.unwrap_err().into(),
        node.transaction(|tx| tx.table::<User>()?.insert(&taken)).await.unwrap_err().into(),
        writes.flush().await.unwrap_err().into(),
        remote.insert(&taken).await.unwrap_err().into(),
        client.transaction(async |tx| tx.open(&remote)?.insert(&taken).await).await.unwrap_err().into(),
    ];
    for error in errors {
        assert!(error.violates(User::indexes().mail), "{error}");
        assert!(!error.violates(User::indexes().login) && !error.violates(Shop::indexes().mail), "{error}");
    }

    let former =
        node.table::<Former>().unwrap().insert(&Former { id: 3, email: "ann".into(), login: 3 }).await;
    assert!(former.unwrap_err().violates(Former::indexes().email));
    let in_closure = node.transaction(|tx| tx.table::<User>()?.insert_new(&taken)).await.unwrap_err();
    assert!(matches!(in_closure.rejection(), Some(Rejection::KeyExists { .. })), "{in_closure}");
}

macro_rules! identity {
    ($name:ident, $version:literal $(, $option:ident)?) => {
        #[derive(Record, Serialize, Deserialize)]
        #[record(table = "identity", copy = "ram", version = $version, index(name = "federated", fields(provider, subject), unique $(, $option)?))]
        struct $name {
            #[key]
            id: u64,
            provider: Option<u8>,
            subject: Option<u8>,
        }
    };
}

identity!(Strict, 1);
identity!(Loose, 1, nulls_distinct);
identity!(LooseV2, 2, nulls_distinct);
identity!(StrictV3, 3);

#[tokio::test]
async fn nulls_distinct_admits_any_number_of_values_with_a_missing_part() {
    let node = node().await;
    node.create_table::<Strict>().await.unwrap();
    let strict = node.table::<Strict>().unwrap();
    strict.insert(&Strict { id: 0, provider: Some(1), subject: None }).await.unwrap();
    says(
        strict.insert(&Strict { id: 1, provider: Some(1), subject: None }).await.unwrap_err(),
        &["nulls_distinct"],
    );
    drop(strict);

    says(node.create_table::<Loose>().await.unwrap_err(), &["nulls_distinct", "version = 2"]);
    node.create_table::<LooseV2>().await.unwrap();
    node.contract::<LooseV2>().await.unwrap();
    let loose = node.table::<LooseV2>().unwrap();
    for (id, (provider, subject)) in
        (1..).zip([(Some(1), None), (None, None), (None, None), (Some(1), Some(1))])
    {
        loose.insert(&LooseV2 { id, provider, subject }).await.unwrap();
    }
    let whole = loose.insert(&LooseV2 { id: 9, provider: Some(1), subject: Some(1) }).await.unwrap_err();
    assert!(
        whole.violates(LooseV2::indexes().federated) && !whole.to_string().contains("nulls_distinct"),
        "{whole}"
    );

    says(node.create_table::<StrictV3>().await.unwrap_err(), &["more than one record"]);
}
