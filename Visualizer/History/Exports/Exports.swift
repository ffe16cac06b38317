// Exports.swift: a history for other people, and for their tools. START HERE.
//
//                                   .--PerfettoExport-->  ui.perfetto.dev: where the time went, at any zoom
//     CausalHistory --(redacted)--+
//                                   '--ShiVizExport---->  ShiViz: which event could have caused which
//
// The exports decide nothing. Order and messages come from `TraceModel`, words and durations from `Diagrams`, so these
// tools show the same as our pictures. Redaction turns one history into another one, which every format can then write.
//
// SHOWN BY  test_trace_exports.py
// READ NEXT  Redaction.swift
