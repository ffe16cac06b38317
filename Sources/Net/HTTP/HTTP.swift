// HTTP.swift: HTTP/1.1 and HTTP/2, for servers and clients. START HERE.
//
// etcd needs two versions of HTTP. Its clients use gRPC, which runs on HTTP/2, while members talk to each other over
// HTTP/1.1, as do curl, browsers and monitoring systems. This module serves both on the same port, with or without TLS,
// and has a client for each. The server is layered so that a service can handle both versions with the same code:
//
//                          HTTPService                      the application: gRPC, /version, /health, ...
//                               |
//                          HTTPExchange                     one request and its response, the same for both versions
//                          /          \
//        HTTP1ServerConnection     HTTP2ServerConnection    the two protocols
//                          \          /
//                       ServerConnection                    detects the protocol from the first bytes
//                               |
//                           Transport                       encrypts and decrypts, if the port uses TLS
//                               |
//                            Socket                         from the EventLoop module
//
// Everything runs on an event loop, so callbacks must not block. Output is buffered during each turn (one iteration of
// the loop) and written when the turn ends.
//
// A slow or malicious client must not hurt the others, so there's a limit on everything a client can make the server
// store or do. HTTPLimits.swift lists the limits, and ClientMemory.swift shares one memory budget among all clients.
//
// READ NEXT  HTTPService.swift
