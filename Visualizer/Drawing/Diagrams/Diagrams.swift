// Diagrams.swift: pictures of a cluster's history. START HERE.
//
// A picture is drawn from a `CausalHistory`, the merged traces of all members. It always has two forms: shapes on a
// canvas, which Graphviz turns into SVG, PNG or PDF, and lines of text for a terminal.
//
//                          .--> ElectionPicture       which member was leader, and how it was elected
//                          |--> ReplicationPicture    the logs of all members at several moments
//     CausalHistory        |--> WritePicture          one write, and what the client waited for      ---> Canvas
//     Filter         ------+--> ReadPicture           one read, and why its result is up to date     ---> TextPage
//     (PictureRequest)     |--> MVCCPicture           all revisions of all keys of one member
//                          '--> TimelinePicture       all events, one per line
//
// These are the pictures of `--details`. By default, the first five are plain: each answers one question on one screen.
//
// The files form these groups, in reading order:
//
//     the interface      Picture, PictureKind
//     plain pictures     PlainPicture, and the other files of its folder
//     a drawing kit      Canvas, Palette, Lettering, Sheet, Legend, TextPage, CanvasDOT, SVGPage
//     lanes and arrows   SpaceTime, SpaceTimeLayout, Placing, SpaceTimeLegend, SpaceTimeText, Exchange, Slots
//     wording            MessageWords, EventWords, ReasonWords, RequestWords, KeyNames, EntryCommands, Narrator
//     filters            Filtering, Selection, RequestChoice
//     the pictures       Timeline..., Election..., Replication... (with CutChoice),
//                        WritePicture (with Durations), ReadPicture, MVCCPicture
//
// To understand one detailed picture, read `SpaceTime.swift` and then the files of that picture.
//
// READ NEXT  Picture.swift
