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

// Option configures a client or a handler. If two options set the same limit, the later one
// applies.
type Option func(*settings)

type settings struct {
	httpOptions                           []connecthttp.Option
	callInterceptors, handlerInterceptors []Interceptor
}

// fastGzip takes a third of the default level's time. All handlers and clients share its pools.
var fastGzip = connectgzip.New(connectgzip.WithLevel(gzip.BestSpeed)) //nolint:gochecknoglobals // it is the pools that are global

func newSettings(options []Option) settings {
	s := settings{httpOptions: []connecthttp.Option{connecthttp.WithReadMaxBytes(0), connecthttp.WithCompressors(fastGzip)}}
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

// ReadLimit refuses received messages that are larger than the given number of bytes, with
// CodeResourceExhausted.
func ReadLimit(bytes int) Option { return httpOption(connecthttp.WithReadMaxBytes(bytes)) }

// CompressFrom compresses only messages of at least the given number of bytes.
func CompressFrom(bytes int) Option { return httpOption(connecthttp.WithCompressMinBytes(bytes)) }

// Uncompressed neither sends nor accepts compressed messages.
func Uncompressed() Option { return httpOption(connecthttp.WithCompressors()) }

// StrictJSON refuses JSON messages with a key that the schema lacks, in the procedures for which
// applies returns true. Without this option such a key is dropped, as an unknown field of a binary
// message always is.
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
	return func(s *settings) { s.httpOptions = append(s.httpOptions, option) }
}

// Interceptor runs around one call of a procedure, which next carries out. It may refuse the call
// without calling next, or replace the error. The first interceptor in the options is the
// outermost.
type Interceptor func(ctx context.Context, procedure string, next func(context.Context) error) error

// InterceptHandlers runs i around each call that a handler answers, including streams. A unary
// request that cannot be read is refused with the library's error, which i does not see.
func InterceptHandlers(i Interceptor) Option {
	return func(s *settings) { s.handlerInterceptors = append(s.handlerInterceptors, i) }
}

// InterceptCalls runs i around each unary call of a client. Calling next again repeats the call.
func InterceptCalls(i Interceptor) Option {
	return func(s *settings) { s.callInterceptors = append(s.callInterceptors, i) }
}

// runIntercepted runs call inside the interceptors.
func runIntercepted(ctx context.Context, interceptors []Interceptor, procedure string, call func(context.Context) error) error {
	for _, interceptor := range slices.Backward(interceptors) {
		next := call
		call = func(ctx context.Context) error { return interceptor(ctx, procedure, next) }
	}
	return call(ctx)
}
