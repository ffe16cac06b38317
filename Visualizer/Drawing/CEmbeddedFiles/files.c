// files.c: the list of embedded files. The compiler replaces each #embed with the bytes of its file.
//
// The suffix appends a zero byte, which makes the contents a C string. Files are looked up by name alone, so the names
// must be unique. EmbeddedFiles.swift is the Swift wrapper, and explains why this is written in C.

#include "CEmbeddedFiles.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const struct { const char *name; const unsigned char *text; } files[] = {
    {"Page.html", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Page.html" suffix(, 0)
    }},
    {"Page.css", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Page.css" suffix(, 0)
    }},
    {"Start.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Start.js" suffix(, 0)
    }},
    {"ChapterRows.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Model/ChapterRows.js" suffix(, 0)
    }},
    {"Viewer.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Controls/Viewer.js" suffix(, 0)
    }},
    {"EventFilter.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Model/EventFilter.js" suffix(, 0)
    }},
    {"EventReader.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Model/EventReader.js" suffix(, 0)
    }},
    {"HistoryPane.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/HistoryPane.js" suffix(, 0)
    }},
    {"Elements.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Elements.js" suffix(, 0)
    }},
    {"TimeAxis.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/TimeAxis.js" suffix(, 0)
    }},
    {"MembersView.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/MembersView.js" suffix(, 0)
    }},
    {"LogsView.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/LogsView.js" suffix(, 0)
    }},
    {"KeysView.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/KeysView.js" suffix(, 0)
    }},
    {"RequestView.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/RequestView.js" suffix(, 0)
    }},
    {"CaptionView.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/CaptionView.js" suffix(, 0)
    }},
    {"Controls.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Controls/Controls.js" suffix(, 0)
    }},
    {"Search.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Controls/Search.js" suffix(, 0)
    }},
    {"URLState.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Controls/URLState.js" suffix(, 0)
    }},
    {"Timeline.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Timeline.js" suffix(, 0)
    }},
    {"Timeline.css", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Timeline.css" suffix(, 0)
    }},
    {"Overview.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Overview.js" suffix(, 0)
    }},
    {"ClusterAnimation.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Model/ClusterAnimation.js" suffix(, 0)
    }},
    {"Packets.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Model/Packets.js" suffix(, 0)
    }},
    {"Ring.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/Ring.js" suffix(, 0)
    }},
    {"RingLayout.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/RingLayout.js" suffix(, 0)
    }},
    {"RingMember.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/RingMember.js" suffix(, 0)
    }},
    {"Numbers.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Model/Numbers.js" suffix(, 0)
    }},
    {"RingCard.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/RingCard.js" suffix(, 0)
    }},
    {"RingClient.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/RingClient.js" suffix(, 0)
    }},
    {"RingLog.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/RingLog.js" suffix(, 0)
    }},
    {"RingPacket.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/RingPacket.js" suffix(, 0)
    }},
    {"RingPaths.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/RingPaths.js" suffix(, 0)
    }},
    {"Symbols.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Symbols.js" suffix(, 0)
    }},
    {"TimelineLayout.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/TimelineLayout.js" suffix(, 0)
    }},
    {"FrameLoop.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Controls/FrameLoop.js" suffix(, 0)
    }},
    {"Keyboard.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Controls/Keyboard.js" suffix(, 0)
    }},
    {"MessageArrows.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Details/MessageArrows.js" suffix(, 0)
    }},
    {"Ring.css", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/Ring/Ring.css" suffix(, 0)
    }},
    {"CodePane.js", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/CodePane.js" suffix(, 0)
    }},
    {"CodePane.css", (const unsigned char[]){
        #embed "../../Page/ReplayPage/Views/CodePane.css" suffix(, 0)
    }},
    {"Cluster.html", (const unsigned char[]){
        #embed "../../Page/Browser/Cluster.html" suffix(, 0)
    }},
    {"Cluster.css", (const unsigned char[]){
        #embed "../../Page/Browser/Cluster.css" suffix(, 0)
    }},
    {"Live.js", (const unsigned char[]){
        #embed "../../Page/Browser/Live/Live.js" suffix(, 0)
    }},
    {"LiveAnimation.js", (const unsigned char[]){
        #embed "../../Page/Browser/Live/LiveAnimation.js" suffix(, 0)
    }},
    {"DiagramDialog.js", (const unsigned char[]){
        #embed "../../Page/Browser/Live/DiagramDialog.js" suffix(, 0)
    }},
    {"OverlayPrompt.js", (const unsigned char[]){
        #embed "../../Page/Browser/Live/OverlayPrompt.js" suffix(, 0)
    }},
    {"ClusterView.js", (const unsigned char[]){
        #embed "../../Page/Browser/Views/ClusterView.js" suffix(, 0)
    }},
    {"Player.js", (const unsigned char[]){
        #embed "../../Page/Browser/Views/Player.js" suffix(, 0)
    }},
    {"Prompt.js", (const unsigned char[]){
        #embed "../../Page/Browser/Views/Prompt.js" suffix(, 0)
    }},
    {"Menu.js", (const unsigned char[]){
        #embed "../../Page/Browser/Views/Menu.js" suffix(, 0)
    }},
    {"Inspector.js", (const unsigned char[]){
        #embed "../../Page/Browser/Views/Inspector.js" suffix(, 0)
    }},
    {"Steps.html", (const unsigned char[]){
        #embed "../../Kubernetes/KubernetesStory/Files/Steps.html" suffix(, 0)
    }},
    {"Steps.css", (const unsigned char[]){
        #embed "../../Kubernetes/KubernetesStory/Files/Steps.css" suffix(, 0)
    }},
    {"Steps.js", (const unsigned char[]){
        #embed "../../Kubernetes/KubernetesStory/Files/Steps.js" suffix(, 0)
    }},
    {"Switch.html", (const unsigned char[]){
        #embed "../../Kubernetes/KubernetesStory/Files/Switch.html" suffix(, 0)
    }},
    {"ServerCode.md", (const unsigned char[]){
        #embed "../Diagrams/Code/ServerCode.md" suffix(, 0)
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
