// files.c: the list of embedded files. The compiler replaces each #embed with the bytes of its file.

#include "CEmbeddedFiles.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const struct { const char *name; const unsigned char *text; } files[] = {
    {"Page.html", (const unsigned char[]){
        #embed "../ReplayPage/Page.html" suffix(, 0)
    }},
    {"Page.css", (const unsigned char[]){
        #embed "../ReplayPage/Page.css" suffix(, 0)
    }},
    {"Start.js", (const unsigned char[]){
        #embed "../ReplayPage/Start.js" suffix(, 0)
    }},
    {"Chapter.js", (const unsigned char[]){
        #embed "../ReplayPage/Chapter.js" suffix(, 0)
    }},
    {"Viewer.js", (const unsigned char[]){
        #embed "../ReplayPage/Viewer.js" suffix(, 0)
    }},
    {"Stage.js", (const unsigned char[]){
        #embed "../ReplayPage/Stage.js" suffix(, 0)
    }},
    {"Elements.js", (const unsigned char[]){
        #embed "../ReplayPage/Elements.js" suffix(, 0)
    }},
    {"Axis.js", (const unsigned char[]){
        #embed "../ReplayPage/Axis.js" suffix(, 0)
    }},
    {"MembersView.js", (const unsigned char[]){
        #embed "../ReplayPage/MembersView.js" suffix(, 0)
    }},
    {"LogsView.js", (const unsigned char[]){
        #embed "../ReplayPage/LogsView.js" suffix(, 0)
    }},
    {"KeysView.js", (const unsigned char[]){
        #embed "../ReplayPage/KeysView.js" suffix(, 0)
    }},
    {"RequestView.js", (const unsigned char[]){
        #embed "../ReplayPage/RequestView.js" suffix(, 0)
    }},
    {"SentenceView.js", (const unsigned char[]){
        #embed "../ReplayPage/SentenceView.js" suffix(, 0)
    }},
    {"Controls.js", (const unsigned char[]){
        #embed "../ReplayPage/Controls.js" suffix(, 0)
    }},
    {"Search.js", (const unsigned char[]){
        #embed "../ReplayPage/Search.js" suffix(, 0)
    }},
    {"Address.js", (const unsigned char[]){
        #embed "../ReplayPage/Address.js" suffix(, 0)
    }},
    {"Timeline.js", (const unsigned char[]){
        #embed "../ReplayPage/Timeline.js" suffix(, 0)
    }},
    {"Timeline.css", (const unsigned char[]){
        #embed "../ReplayPage/Timeline.css" suffix(, 0)
    }},
    {"Overview.js", (const unsigned char[]){
        #embed "../ReplayPage/Overview.js" suffix(, 0)
    }},
    {"Film.js", (const unsigned char[]){
        #embed "../ReplayPage/Film.js" suffix(, 0)
    }},
    {"Flights.js", (const unsigned char[]){
        #embed "../ReplayPage/Flights.js" suffix(, 0)
    }},
    {"Ring.js", (const unsigned char[]){
        #embed "../ReplayPage/Ring.js" suffix(, 0)
    }},
    {"RingLayout.js", (const unsigned char[]){
        #embed "../ReplayPage/RingLayout.js" suffix(, 0)
    }},
    {"RingMember.js", (const unsigned char[]){
        #embed "../ReplayPage/RingMember.js" suffix(, 0)
    }},
    {"Ring.css", (const unsigned char[]){
        #embed "../ReplayPage/Ring.css" suffix(, 0)
    }},
    {"Cluster.html", (const unsigned char[]){
        #embed "../Browser/Cluster.html" suffix(, 0)
    }},
    {"Cluster.css", (const unsigned char[]){
        #embed "../Browser/Cluster.css" suffix(, 0)
    }},
    {"Live.js", (const unsigned char[]){
        #embed "../Browser/Live.js" suffix(, 0)
    }},
    {"ClusterView.js", (const unsigned char[]){
        #embed "../Browser/ClusterView.js" suffix(, 0)
    }},
    {"Player.js", (const unsigned char[]){
        #embed "../Browser/Player.js" suffix(, 0)
    }},
    {"Prompt.js", (const unsigned char[]){
        #embed "../Browser/Prompt.js" suffix(, 0)
    }},
    {"Menu.js", (const unsigned char[]){
        #embed "../Browser/Menu.js" suffix(, 0)
    }},
    {"Inside.js", (const unsigned char[]){
        #embed "../Browser/Inside.js" suffix(, 0)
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
    {"Messages.txt", (const unsigned char[]){
        #embed "../../Incidents/Catalogue/Messages.txt" suffix(, 0)
    }},
};

const char *embedded_file(const char *name) {
    for (size_t index = 0; index < sizeof files / sizeof *files; index++) {
        if (strcmp(files[index].name, name) == 0) return (const char *)files[index].text;
    }
    return NULL;
}
