// Package rpc binds the generated Connect services and clients to HTTP.
//
//	path, handler := rpc.Service(fleetv1connect.RegisterQueryServiceHandler).Handler(service, options...)
//	client := fleetv1connect.NewQueryServiceClient(rpc.Client(httpClient, baseURL, options...))
//
// Released members and programs rely on the following, which differs from the library's defaults:
//
//   - A message may have any size, unless [ReadLimit] is given.
//   - A handler's error reaches the caller with its message. An error that the handler got from
//     another service keeps its code and details too.
//   - An error's hint travels in the header [HintHeader], or in the trailer of a stream.
//   - A procedure that a service lacks is answered with the HTTP status 404.
//   - A stream on which the client sends is opened at once, before its first message.
//
// The package does not word errors for people; node/fault does.
package rpc
