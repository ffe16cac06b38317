// files.c: the list of embedded files. The compiler replaces each #embed with the bytes of its file.
//
// The suffix appends a zero byte, which makes the contents a C string. Files are looked up by name alone, so the names
// must be unique. EmbeddedFiles.swift is the Swift wrapper, and explains why this is written in C.

#include "CEmbeddedFiles.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const struct { const char *name; const unsigned char *text; } files[] = {
    {"Page.html", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Page.html" suffix(, 0)
    }},
    {"Page.css", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Page.css" suffix(, 0)
    }},
    {"Start.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Start.js" suffix(, 0)
    }},
    {"ChapterRows.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Model/ChapterRows.js" suffix(, 0)
    }},
    {"Viewer.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Controls/Viewer.js" suffix(, 0)
    }},
    {"EventFilter.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Model/EventFilter.js" suffix(, 0)
    }},
    {"EventReader.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Model/EventReader.js" suffix(, 0)
    }},
    {"HistoryPane.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/HistoryPane.js" suffix(, 0)
    }},
    {"Elements.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Elements.js" suffix(, 0)
    }},
    {"TimeAxis.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/TimeAxis.js" suffix(, 0)
    }},
    {"MembersView.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/MembersView.js" suffix(, 0)
    }},
    {"LogsView.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/LogsView.js" suffix(, 0)
    }},
    {"KeysView.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/KeysView.js" suffix(, 0)
    }},
    {"RequestView.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/RequestView.js" suffix(, 0)
    }},
    {"CaptionView.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/CaptionView.js" suffix(, 0)
    }},
    {"Controls.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Controls/Controls.js" suffix(, 0)
    }},
    {"Search.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Controls/Search.js" suffix(, 0)
    }},
    {"URLState.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Controls/URLState.js" suffix(, 0)
    }},
    {"Timeline.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Timeline.js" suffix(, 0)
    }},
    {"Timeline.css", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Timeline.css" suffix(, 0)
    }},
    {"Overview.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Overview.js" suffix(, 0)
    }},
    {"ClusterAnimation.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Model/ClusterAnimation.js" suffix(, 0)
    }},
    {"Packets.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Model/Packets.js" suffix(, 0)
    }},
    {"Ring.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/Ring.js" suffix(, 0)
    }},
    {"RingLayout.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/RingLayout.js" suffix(, 0)
    }},
    {"RingMember.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/RingMember.js" suffix(, 0)
    }},
    {"Numbers.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Model/Numbers.js" suffix(, 0)
    }},
    {"RingCard.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/RingCard.js" suffix(, 0)
    }},
    {"RingClient.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/RingClient.js" suffix(, 0)
    }},
    {"RingLog.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/RingLog.js" suffix(, 0)
    }},
    {"RingPacket.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/RingPacket.js" suffix(, 0)
    }},
    {"RingPaths.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/RingPaths.js" suffix(, 0)
    }},
    {"Symbols.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Symbols.js" suffix(, 0)
    }},
    {"TimelineLayout.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/TimelineLayout.js" suffix(, 0)
    }},
    {"FrameLoop.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Controls/FrameLoop.js" suffix(, 0)
    }},
    {"Keyboard.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Controls/Keyboard.js" suffix(, 0)
    }},
    {"MessageArrows.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Details/MessageArrows.js" suffix(, 0)
    }},
    {"Ring.css", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/Ring/Ring.css" suffix(, 0)
    }},
    {"CodePane.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/CodePane.js" suffix(, 0)
    }},
    {"CodePane.css", (const unsigned char[]){
        #embed "../../Page/JavaScript/ReplayViewer/Views/CodePane.css" suffix(, 0)
    }},
    {"Cluster.html", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Cluster.html" suffix(, 0)
    }},
    {"Cluster.css", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Cluster.css" suffix(, 0)
    }},
    {"Live.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Live/Live.js" suffix(, 0)
    }},
    {"LiveAnimation.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Live/LiveAnimation.js" suffix(, 0)
    }},
    {"DiagramDialog.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Live/DiagramDialog.js" suffix(, 0)
    }},
    {"OverlayPrompt.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Live/OverlayPrompt.js" suffix(, 0)
    }},
    {"ClusterView.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Views/ClusterView.js" suffix(, 0)
    }},
    {"Player.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Views/Player.js" suffix(, 0)
    }},
    {"Prompt.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Views/Prompt.js" suffix(, 0)
    }},
    {"Menu.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Views/Menu.js" suffix(, 0)
    }},
    {"Inspector.js", (const unsigned char[]){
        #embed "../../Page/JavaScript/Cluster/Views/Inspector.js" suffix(, 0)
    }},
    {"Steps.html", (const unsigned char[]){
        #embed "../../KubernetesStory/Files/Steps.html" suffix(, 0)
    }},
    {"Steps.css", (const unsigned char[]){
        #embed "../../KubernetesStory/Files/Steps.css" suffix(, 0)
    }},
    {"Steps.js", (const unsigned char[]){
        #embed "../../KubernetesStory/Files/Steps.js" suffix(, 0)
    }},
    {"Switch.html", (const unsigned char[]){
        #embed "../../KubernetesStory/Files/Switch.html" suffix(, 0)
    }},
    {"ServerCode.md", (const unsigned char[]){
        #embed "../../Drawing/Code/ServerCode.md" suffix(, 0)
    }},
    {"Messages.txt", (const unsigned char[]){
        #embed "../../Incidents/KnownMessages/Messages.txt" suffix(, 0)
    }},
};

const char *embedded_file(const char *name) {
    for (size_t index = 0; index < sizeof files / sizeof *files; index++) {
        if (strcmp(files[index].name, name) == 0) return (const char *)files[index].text;
    }
    return NULL;
}
