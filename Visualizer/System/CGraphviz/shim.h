// shim.h: imports the parts of Graphviz's C library, libgvc, that our Graphviz module uses.

#ifndef CGRAPHVIZ_SHIM_H
#define CGRAPHVIZ_SHIM_H

#include <cgraph.h>
#include <gvc.h>
#include <stdlib.h>

static inline int graphviz_layout(GVC_t *context, Agraph_t *graph, const char *engine) {
    return gvLayout(context, graph, engine);
}

// Graphviz declares the strings that it receives here without const, although it neither changes them nor keeps
// pointers to them.
static inline void graphviz_set(Agraph_t *graph, const char *name, const char *value) {
    agsafeset(graph, (char *)name, (char *)value, "");
}

#endif
