//! Whether the text in a field of bytes is base64 or hexadecimal. Hexadecimal digits are valid base64 too, of other bytes, so only
//! a flag or the whole column can tell.

use tabularaft::schema::Layout;

use super::cell::shown;
use super::column_names::field_of;
use super::csv_cells::{from_text, is_binary};
use super::missing_words::known_word;
use super::record_reader::ReadOptions;
use crate::files::refusals::{Fault, Refusals};

/// A shorter value may look hexadecimal by chance.
const DIGEST_CHARS_MIN: usize = 8;
const LONG_DIGEST_CHARS_MIN: usize = 16;
/// With this lead over the digests, base64 has won.
const BASE64_LEAD: u64 = 100;

/// By the places of the fields.
#[derive(Clone)]
pub(super) struct ByteForms(Vec<ByteForm>);

#[derive(Clone)]
enum ByteForm {
    /// Base64 by a flag or by its values; or the field has no bytes.
    Settled,
    Hexadecimal,
    Open(Evidence),
}

/// What the values of a field have shown so far.
#[derive(Clone, Default)]
struct Evidence {
    /// The line and the text of the first suspect value.
    suspect: Option<(u64, String)>,
    /// Suspect values that are too long to be base64 by chance.
    long_digests: u64,
    /// Values that can only be base64. Among digests such a value is a slip, like `TODO`.
    base64_values: u64,
}

/// The digits of text such as `00ff` and `0x00FF`.
pub(super) fn hex_digits(text: &str) -> Option<&str> {
    let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")).unwrap_or(text);
    let is_hex = !text.is_empty()
        && digits.len().is_multiple_of(2)
        && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hex.then_some(digits)
}

/// Whether the text is too hexadecimal for base64. In JSON, whose bytes are base64 by rule, only such text raises a doubt.
pub(super) fn looks_like_digest(text: &str) -> bool {
    // In base64, `AAA` is two bytes of zeros.
    hex_digits(text).is_some_and(|digits| {
        let has_one_case = !digits.contains(char::is_uppercase) || !digits.contains(char::is_lowercase);
        text.len() >= DIGEST_CHARS_MIN && has_one_case && !digits.contains("AAA")
    })
}

impl ByteForms {
    /// # Errors
    /// A flag names no field of bytes, or contradicts another.
    pub(super) fn new(layout: &Layout, options: &ReadOptions) -> Result<Self, String> {
        let open =
            |is_binary| if is_binary { ByteForm::Open(Evidence::default()) } else { ByteForm::Settled };
        let mut forms: Vec<_> =
            layout.fields().iter().map(|field| open(is_binary(field.of.required()))).collect();

        for (flag, names, given) in
            [("--hex", &options.hex, ByteForm::Hexadecimal), ("--base64", &options.base64, ByteForm::Settled)]
        {
            for name in names {
                let form = field_of(layout, name).and_then(|(place, _)| forms.get_mut(place));
                let Some(form @ ByteForm::Open(_)) = form else {
                    return Err(format!(
                        "{flag} {} names no field of bytes, or one that is named twice",
                        shown(name)
                    ));
                };
                *form = given.clone();
            }
        }
        Ok(Self(forms))
    }

    /// Whether no value needs a look.
    pub(super) fn are_settled(&self) -> bool {
        self.0.iter().all(|form| matches!(form, ByteForm::Settled))
    }

    pub(super) fn is_open(&self, place: usize) -> bool {
        matches!(self.0.get(place), Some(ByteForm::Open(_)))
    }

    /// Takes note of a field's text. If that text is read as hexadecimal digits, returns it in the form `\x00ff`.
    pub(super) fn note(
        &mut self,
        value: &FieldText<'_>,
        layout: &Layout,
        refusals: &mut Refusals,
    ) -> Option<String> {
        let FieldText { place, text, line, .. } = *value;
        let form = self.0.get_mut(place)?;
        if matches!(form, ByteForm::Settled) || text.is_empty() || text.starts_with("\\x") {
            return None;
        }

        let digits = hex_digits(text);
        let ByteForm::Open(evidence) = form else { return Some(format!("\\x{}", digits.unwrap_or(text))) };
        let field = layout.fields().get(place)?;
        let is_base64 = value.may_be_base64 && from_text(field.of.required(), text).is_ok();
        match digits {
            Some(digits) if !is_base64 => {
                refusals.add(Fault::Hexadecimal(place), line, || {
                    format!(
                        "field `{0}` has {1}, which looks hexadecimal; if it is, give --hex {0}",
                        field.name,
                        shown(text)
                    )
                });
                return Some(format!("\\x{digits}"));
            }
            Some(_) if value.is_suspect => {
                evidence.suspect.get_or_insert_with(|| (line, shown(text)));
                evidence.long_digests +=
                    u64::from(text.len() >= LONG_DIGEST_CHARS_MIN && looks_like_digest(text));
            }
            None if is_base64 && known_word(text).is_none() => evidence.base64_values += 1,
            _ => {}
        }
        if evidence.base64_values >= evidence.long_digests + BASE64_LEAD {
            *form = ByteForm::Settled;
        }
        None
    }

    /// After the last row.
    pub(super) fn refuse_doubts(&self, layout: &Layout, refusals: &mut Refusals) {
        for (place, (form, field)) in self.0.iter().zip(layout.fields()).enumerate() {
            let ByteForm::Open(evidence) = form else { continue };
            let suspect =
                evidence.suspect.as_ref().filter(|_| evidence.long_digests >= evidence.base64_values);
            let Some((line, text)) = suspect else { continue };
            refusals.add(Fault::Hexadecimal(place), *line, || {
                format!(
                    "field `{0}` has hexadecimal digits such as {text}, which are valid base64 too; give --hex {0} or --base64 {0}",
                    field.name
                )
            });
        }
    }
}

/// The text of a field in one row.
#[derive(Clone, Copy)]
pub(super) struct FieldText<'t> {
    pub(super) place: usize,
    pub(super) text: &'t str,
    pub(super) line: u64,
    /// Whether such a value raises a doubt if it is hexadecimal.
    pub(super) is_suspect: bool,
    pub(super) may_be_base64: bool,
}
