// LogLayout.swift: picks the size at which a `LogTable`, a table of the members' Raft logs, is drawn.
//
// Every diagram has two forms: text for a terminal (LogText.swift) and an image (LogSlide.swift). Text can be as long
// as it needs to be, but an image should fit a slide, whether it has three rows or ten. So we try ever smaller fonts.
//
// READ NEXT  LogText.swift

extension LogTable {
    /// Without `--details`, the text is at most this many columns wide.
    static let standardTerminalWidth = 80
    /// The font size for an image that doesn't have to fit a slide.
    private static let defaultFontSize = 9.5
    /// The font sizes to try for one that does.
    private static let largestFontSize = 13.0
    private static let smallestFontSize = 8.0
    private static let fontSizeStep = 0.5

    /// The image at whatever height it needs.
    var freeformPage: SlidePage { LogSlide(self, fontSize: Self.defaultFontSize).page }

    /// The image at the size of a slide.
    var slide: SlidePage {
        var page = pageFittingSlide
        page.fillSlide()
        return page
    }

    /// Uses the largest font with which the table fits a slide. As a last resort, it also squeezes rows to one line.
    private var pageFittingSlide: SlidePage {
        for fontSize in stride(from: Self.largestFontSize, to: Self.smallestFontSize, by: -Self.fontSizeStep) {
            let page = LogSlide(self, fontSize: fontSize).page
            if page.heightToFit <= SlidePage.height { return page }
        }
        return LogSlide(self, fontSize: Self.smallestFontSize, hasSingleLineRows: true).page
    }
}
