// HTTP.swift: HTTP/1.1 and HTTP/2, for servers and clients. START HERE.
//
// This module serves HTTP/1.1 and HTTP/2 on the same port, with or without TLS, and has a client for each of them.
// etcd's clients use gRPC, which runs on HTTP/2. The members of a cluster talk to each other over HTTP/1.1, which curl,
// browsers and monitoring systems use as well.
//
//                          HTTPService                      the application: gRPC, /version, /health, ...
//                               |
//                          HTTPExchange                     one request and its response, the same for both versions
//                          /          \
//        HTTP1ServerConnection     HTTP2ServerConnection    the two protocols
//                          \          /
//                       ServerConnection                    decides by the first bytes which protocol it is
//                               |
//                           Transport                       encrypts and decrypts, if the port uses TLS
//                               |
//                            Socket                         module EventLoop
//
// Everything runs on an event loop: callbacks must not block. An iteration of the loop is called a TURN. Output is
// collected during the turn and written at its end.
//
// A slow or malicious client must not harm the others, so everything that a client can make the server store or do has
// a limit. HTTPLimits.swift lists them, and ClientMemory.swift shares the memory among all clients.
//
// READ NEXT  HTTPService.swift
