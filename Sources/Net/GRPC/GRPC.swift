// GRPC.swift: a gRPC server and client, built on HTTP/2. START HERE.
//
// etcd's clients talk to the server over gRPC. A gRPC call is an HTTP/2 request with a special content type: the path
// names the method, and the request and response bodies carry Protobuf messages. A call can still fail after its
// response has started, so the status comes last, in trailers (headers that follow the body):
//
//     client                                                 server
//       |  POST /etcdserverpb.KV/Put                            |      headers: the method, a deadline, metadata
//       |  message: PutRequest                                  |
//       | ----------------------------------------------------> |
//       |                                :status: 200           |      headers: always 200, even if the call fails
//       |                                message: PutResponse   |
//       |                                grpc-status: 0         |      trailers: the result of the call
//       | <---------------------------------------------------- |
//
// There are four kinds of methods, depending on which side may send more than one message:
//
//                           the client sends one       the client sends many
//     the server sends one  unary (Put, Range)         client streaming
//     the server sends many server streaming           bidirectional streaming (Watch, LeaseKeepAlive)
//
// This module implements both the server (GRPCServer, GRPCServerCall) and the client (GRPCChannel, GRPCClientCall). It
// relies on the HTTP and HTTP2Session modules for HTTP/2, and on the Protobuf module to encode messages.
//
// READ NEXT  GRPCServer.swift
