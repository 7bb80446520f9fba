//! Aligns text in columns. Widths are the terminal's columns, of which a character can take none or two.

use unicode_width::UnicodeWidthStr;

pub(super) fn width(text: &str) -> usize {
    UnicodeWidthStr::width(text)
}

/// Returns the width of the widest text.
pub(super) fn widest(texts: impl IntoIterator<Item = impl AsRef<str>>) -> usize {
    texts.into_iter().map(|text| width(text.as_ref())).max().unwrap_or(0)
}

/// The alignment and the least width of a column. A wider cell is not cut, and shifts the rest of its row.
#[derive(Clone, Copy)]
pub(super) enum Column {
    Left(usize),
    Right(usize),
}

impl Column {
    pub(super) fn pad(self, cell: impl ToString) -> String {
        let (cell, Self::Left(columns) | Self::Right(columns)) = (cell.to_string(), self);
        let padding = " ".repeat(columns.saturating_sub(width(&cell)));
        if matches!(self, Self::Left(_)) { format!("{cell}{padding}") } else { format!("{padding}{cell}") }
    }
}

/// Returns the lines of a table whose columns are as wide as their content.
pub(super) fn fitted<const N: usize>(rows: &[[String; N]]) -> Vec<String> {
    let columns: [Column; N] =
        std::array::from_fn(|at| Column::Left(widest(rows.iter().map(|row| &row[at]))));
    let line = |row: &[String; N]| {
        let cells: Vec<String> = columns.iter().zip(row).map(|(column, cell)| column.pad(cell)).collect();
        cells.join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_padded_by_their_width_on_the_screen() {
        assert_eq!(Column::Left(6).pad("\u{6e2f}1"), "\u{6e2f}1   ");
        assert_eq!(Column::Right(3).pad("e\u{301}"), "  e\u{301}");
        assert_eq!(Column::Right(2).pad(1234), "1234");
        let rows = [["A", "B"], ["\u{6e2f}x", ""]].map(|row| row.map(str::to_owned));
        assert_eq!(fitted(&rows), ["A    B", "\u{6e2f}x"]);
    }
}
