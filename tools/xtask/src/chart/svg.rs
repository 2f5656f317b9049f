//! Draws ratios as bars on both sides of 1×. The scale is logarithmic, so 0.5× is as long as 2×.

use super::ratios::PeerRatio;

const WIDTH: f64 = 860.0;
const MARGIN: f64 = 16.0;
const LINE_HEIGHT: f64 = 20.0;
const PEER_X: f64 = 390.0;
const EQUAL_X: f64 = 635.0;
/// The room for the bars on the left and on the right of 1×.
const ROOM: [f64; 2] = [80.0, 165.0];

const AHEAD: &str = r##"fill="#1f6fb2""##;
const BEHIND: &str = r##"fill="#c4560c""##;
const BOLD: &str = r#"font-weight="bold""#;
const RIGHT_ALIGNED: &str = r#"text-anchor="end""#;

struct Drawing {
    elements: Vec<String>,
    baseline: f64,
    width_of_doubling: f64,
}

pub(super) fn draw(rows: &[PeerRatio], caption: &str) -> String {
    let [left, right] = ROOM;
    let widths = rows.iter().map(|row| if row.ratio < 1.0 { left } else { right } / row.ratio.log2().abs());
    let mut drawing = Drawing {
        elements: Vec::new(),
        baseline: 1.5 * MARGIN,
        width_of_doubling: widths.fold(left, f64::min),
    };

    drawing.text(MARGIN, "", "Tabularaft's speed against the fastest peer, log scale");
    drawing.text(PEER_X, BOLD, "fastest peer");
    drawing.text(EQUAL_X - 6.0, &format!("{BOLD} {BEHIND} {RIGHT_ALIGNED}"), "the peer leads");
    drawing.text(EQUAL_X + 6.0, &format!("{BOLD} {AHEAD}"), "Tabularaft leads");

    rows.chunk_by(|one, next| one.section == next.section).for_each(|rows| drawing.section(rows));

    drawing.finish(caption)
}

impl Drawing {
    fn section(&mut self, rows: &[PeerRatio]) {
        self.baseline += 1.5 * LINE_HEIGHT;
        self.text(MARGIN, BOLD, rows.first().map_or("", |row| &row.section));

        for row in rows {
            self.baseline += LINE_HEIGHT;
            self.text(MARGIN, "", &row.workload);
            self.text(PEER_X, "", &row.peer);
            self.bar(row.ratio);
        }
    }

    fn bar(&mut self, ratio: f64) {
        let end = EQUAL_X + ratio.log2() * self.width_of_doubling;
        let colour = if ratio < 1.0 { BEHIND } else { AHEAD };
        self.elements.push(format!(
            r#"<path d="M{EQUAL_X} {}H{end:.0}v14H{EQUAL_X}z" {colour}/>"#,
            self.baseline - 11.0
        ));

        let label = format!("{ratio:.2}×");
        if ratio < 1.0 {
            self.text(end - 5.0, RIGHT_ALIGNED, &label);
        } else {
            self.text(end + 5.0, "", &label);
        }
    }

    fn text(&mut self, x: f64, attributes: &str, text: &str) {
        let text = text.replace('&', "&amp;").replace('<', "&lt;");
        self.elements.push(format!(r#"<text x="{x:.0}" y="{}" {attributes}>{text}</text>"#, self.baseline));
    }

    /// The background keeps the text readable on a dark page.
    fn finish(mut self, caption: &str) -> String {
        let axis_end = self.baseline + 6.0;
        self.baseline += 1.5 * LINE_HEIGHT;
        self.text(MARGIN, "", caption);

        let height = self.baseline + MARGIN;
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}"
font-family="Helvetica, Arial, sans-serif" font-size="12">
<rect width="100%" height="100%" fill="white"/>
<path d="M{EQUAL_X} 10V{axis_end}" stroke="gray"/>
{}
</svg>
"#,
            self.elements.join("\n")
        )
    }
}
