// shim.h: DNS SRV and PTR lookups for the EventLoop module, using the C library's resolver.
//
// The resolver returns a raw DNS response. We parse it here in C because part of the parsing API consists of macros,
// which Swift can't call.

#ifndef CRESOLVER_SHIM_H
#define CRESOLVER_SHIM_H

#include <sys/types.h>
#include <netinet/in.h>
#include <arpa/nameser.h>
#include <resolv.h>
#include <stdio.h>

/// Writes one line for each SRV record of `name`: priority, weight, port and target, separated by spaces. Returns the
/// length of the text, or -1 if there are no records. Records that do not fit into `size` bytes are omitted.
static inline int resolver_services(const char *name, char *text, int size) {
    unsigned char response[NS_MAXMSG];
    ns_msg message;
    int length = res_query(name, ns_c_in, ns_t_srv, response, sizeof response);
    if (length < 0 || ns_initparse(response, length, &message) != 0) return -1;
    int used = 0;
    for (int i = 0; i < ns_msg_count(message, ns_s_an); i++) {
        ns_rr record;
        char target[NS_MAXDNAME];
        // A record has three numbers of two bytes and a name.
        if (ns_parserr(&message, ns_s_an, i, &record) != 0 || ns_rr_type(record) != ns_t_srv || ns_rr_rdlen(record) < 7)
            continue;
        const unsigned char *data = ns_rr_rdata(record);
        if (dn_expand(ns_msg_base(message), ns_msg_end(message), data + 6, target, sizeof target) < 0) continue;
        int added = snprintf(
            text + used, size - used, "%u %u %u %s\n", ns_get16(data), ns_get16(data + 2), ns_get16(data + 4), target);
        if (added < 0 || added >= size - used) break;
        used += added;
    }
    return used > 0 ? used : -1;
}

/// Writes one line for each PTR record of `name`, with the host name that it points to. Returns the length of the text,
/// or -1 if there are no records. Records that do not fit into `size` bytes are omitted.
static inline int resolver_pointers(const char *name, char *text, int size) {
    unsigned char response[NS_MAXMSG];
    ns_msg message;
    int length = res_query(name, ns_c_in, ns_t_ptr, response, sizeof response);
    if (length < 0 || ns_initparse(response, length, &message) != 0) return -1;
    int used = 0;
    for (int i = 0; i < ns_msg_count(message, ns_s_an); i++) {
        ns_rr record;
        char host[NS_MAXDNAME];
        if (ns_parserr(&message, ns_s_an, i, &record) != 0 || ns_rr_type(record) != ns_t_ptr) continue;
        if (dn_expand(ns_msg_base(message), ns_msg_end(message), ns_rr_rdata(record), host, sizeof host) < 0) continue;
        int added = snprintf(text + used, size - used, "%s\n", host);
        if (added < 0 || added >= size - used) break;
        used += added;
    }
    return used > 0 ? used : -1;
}

#endif
