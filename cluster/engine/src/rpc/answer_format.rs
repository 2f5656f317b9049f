//! The bytes of an [`Answer`].
//!
//! Every release sends a refusal and a call that it cannot decode under the one tag of [`Answer::Failed`]. The two meanings part
//! here, in the decoder, so no caller can take a refusal for an older release.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::base::released_texts::Cause;
use crate::rpc::message::Answer;

// `Answer::serialize` and `Answer::deserialize` are the derived functions, and not those of the traits.
impl Serialize for Answer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::NotUnderstood(why) => Self::serialize(&Self::Failed(why.clone()), serializer),
            other => Self::serialize(other, serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Answer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match Self::deserialize(deserializer)? {
            Self::Failed(why) if is_not_understood(&why) => Self::NotUnderstood(why),
            other => other,
        })
    }
}

fn is_not_understood(why: &str) -> bool {
    Cause::told_by(why, &[Cause::UnreadableCall, Cause::UnknownRemoteRequest]).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rpc::message::{Call, decode, encode};
    use crate::transport::wire::confirmed;

    #[test]
    fn a_call_of_a_newer_release_is_not_understood_and_travels_as_a_failure() {
        let newer_call = confirmed::encode(1, "call", &127_u8).unwrap();
        let why = Call::decode(&newer_call).unwrap_err().to_string();

        let bytes = encode(&Answer::NotUnderstood(why.clone())).unwrap();
        assert_eq!(bytes, encode(&Answer::Failed(why)).unwrap());
        assert!(matches!(decode(&bytes), Ok(Answer::NotUnderstood(_))));
    }

    #[test]
    fn a_refusal_stays_a_refusal_even_if_it_quotes_a_third_node() {
        for why in
            ["this node is restarting; try again", "n2: the peer's message cannot be read: it is empty"]
        {
            let bytes = encode(&Answer::Failed(why.to_owned())).unwrap();
            assert!(matches!(decode(&bytes), Ok(Answer::Failed(_))), "{why}");
        }
    }
}
