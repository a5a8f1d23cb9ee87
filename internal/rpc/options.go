package rpc

import (
	"compress/gzip"
	"context"
	"slices"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectgzip"
	"connectrpc.com/connect/v2/connecthttp"
	"connectrpc.com/connect/v2/connectproto"
)

// Option sets up a client or a handler. Of two limits, the later one counts.
type Option func(*settings)

type settings struct {
	http            []connecthttp.Option
	calls, handlers []Interceptor
}

// fastGzip takes a third of the default level's time. All handlers and clients share its pools.
var fastGzip = connectgzip.New(connectgzip.WithLevel(gzip.BestSpeed)) //nolint:gochecknoglobals // it is the pools that are global

func settingsOf(options []Option) settings {
	s := settings{http: []connecthttp.Option{connecthttp.WithReadMaxBytes(0), connecthttp.WithCompressors(fastGzip)}}
	Options(options...)(&s)
	return s
}

// Options combines several options into one.
func Options(options ...Option) Option {
	return func(s *settings) {
		for _, apply := range options {
			apply(s)
		}
	}
}

// ReadLimit refuses received messages of more than that many bytes, with CodeResourceExhausted.
func ReadLimit(bytes int) Option { return httpOption(connecthttp.WithReadMaxBytes(bytes)) }

// CompressFrom sends messages of fewer bytes uncompressed.
func CompressFrom(bytes int) Option { return httpOption(connecthttp.WithCompressMinBytes(bytes)) }

// Uncompressed neither sends nor accepts compressed messages.
func Uncompressed() Option { return httpOption(connecthttp.WithCompressors()) }

// StrictJSON refuses a key that the schema lacks, in the JSON of the procedures for which applies returns true.
// Without it such a key is dropped, as an unknown field of a binary message always is.
func StrictJSON(applies func(procedure string) bool) Option {
	return httpOption(connecthttp.WithConditionalOptions(func(spec connect.Spec) []connecthttp.Option {
		if !applies(spec.Procedure) {
			return nil
		}
		strict := connectproto.NewJSONCodec()
		strict.UnmarshalOptions.DiscardUnknown = false
		return []connecthttp.Option{connecthttp.WithCodecs(connectproto.NewBinaryCodec(), strict)}
	}))
}

func httpOption(option connecthttp.Option) Option {
	return func(s *settings) { s.http = append(s.http, option) }
}

// Interceptor runs around one call of a procedure, which next carries out. It may refuse
// without calling next, or replace the error. The first one given is the outermost.
type Interceptor func(ctx context.Context, procedure string, next func(context.Context) error) error

// InterceptHandlers runs i around each call that a handler answers, also around streams.
// A unary request that cannot be read is refused with the library's error, which i does not see.
func InterceptHandlers(i Interceptor) Option {
	return func(s *settings) { s.handlers = append(s.handlers, i) }
}

// InterceptCalls runs i around each unary call of a client. Calling next again repeats the call.
func InterceptCalls(i Interceptor) Option {
	return func(s *settings) { s.calls = append(s.calls, i) }
}

// intercept runs call inside the interceptors.
func intercept(ctx context.Context, interceptors []Interceptor, procedure string, call func(context.Context) error) error {
	for _, around := range slices.Backward(interceptors) {
		next := call
		call = func(ctx context.Context) error { return around(ctx, procedure, next) }
	}
	return call(ctx)
}
