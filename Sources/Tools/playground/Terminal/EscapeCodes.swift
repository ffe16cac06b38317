// EscapeCodes.swift: names for the ANSI escape sequences that control the terminal.
//
// A terminal treats output that starts with the ESC character as a command instead of text. The prompt uses these
// commands to redraw the line being edited, and the status panel uses them to stay at the bottom of the screen. Rows
// count from 1 at the top.
//
// READ NEXT  LivePage.swift

enum EscapeCodes {
    private static let escape = "\u{1B}"

    // MARK: Moving the cursor

    static let saveCursor = "\(escape)7"
    static let restoreCursor = "\(escape)8"
    /// Moves down a row, or scrolls if the cursor is already at the bottom.
    static let moveDownOrScroll = "\(escape)D"

    static func moveUp(_ rows: Int) -> String { "\(escape)[\(rows)A" }
    static func moveLeft(_ columns: Int) -> String { "\(escape)[\(columns)D" }
    static func moveToStart(ofRow row: Int) -> String { "\(escape)[\(row);1H" }

    /// Wraps `output` so that the cursor ends up where it was before.
    static func preservingCursor(_ output: String) -> String { saveCursor + output + restoreCursor }

    // MARK: Erasing

    static let eraseToEndOfLine = "\(escape)[K"
    static let eraseToEndOfScreen = "\(escape)[J"
    /// Erases the current line and leaves the cursor at its start.
    static let clearLine = "\r" + eraseToEndOfLine

    // MARK: Wrapping and scrolling

    static let disableWrapping = "\(escape)[?7l"
    static let enableWrapping = "\(escape)[?7h"
    /// Lets the whole screen scroll again. It also moves the cursor.
    static let resetScrollRegion = "\(escape)[r"

    /// Keeps the rows below `lastRow` from scrolling. It also moves the cursor.
    static func setScrollRegion(lastRow: Int) -> String { "\(escape)[1;\(lastRow)r" }

    // MARK: Styles

    enum Style: Int {
        case plain = 0
        case bold = 1
        case red = 31
        case green = 32
    }

    static func styled(_ text: String, _ style: Style) -> String {
        "\(escape)[\(style.rawValue)m\(text)\(escape)[\(Style.plain.rawValue)m"
    }
}
