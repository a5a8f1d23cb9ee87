package fault

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"unicode"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/rpc"
)

// A fault (*Error) is an error with a kind, a message, a hint for the user and a translatable code
// (Said). This file carries faults through Connect, the RPC library, so that the client gets the
// same fault that the handler returned.

// Wire converts err into the form in which it crosses the API: a *connect.Error with the kind's
// code, the message, and a detail that carries the kind, hint, reason and ID. It returns nil for
// nil.
func Wire(err error) error {
	if err == nil {
		return nil
	}

	f := Of(err)
	out := connect.NewError(connectCodeOf(f.Kind), validUTF8(f.Error()))
	detail, derr := connectproto.NewErrorDetail(f.wireDetail())
	if derr != nil {
		return errors.Join(out, derr)
	}
	return out.WithDetail(detail)
}

func (e *Error) wireDetail() *warrenv1.Fault {
	return &warrenv1.Fault{
		Kind: e.Kind.String(), Hint: validUTF8(e.Hint), Reason: validUTF8(e.Reason), Id: validUTF8(e.ID), Said: e.Said.Wire(), Partial: e.Partial,
	}
}

func (e *Error) readDetail(f *warrenv1.Fault) {
	if k, ok := kindNamed(f.GetKind()); ok {
		e.Kind = k
	}
	e.Hint = f.GetHint()
	e.Reason = f.GetReason()
	e.ID = f.GetId()
	e.Partial = f.GetPartial()
	e.Said = Said{Code(f.GetSaid().GetCode()), f.GetSaid().GetArgs()}
}

// Marshal encodes err for a raw connection, which does not use Connect.
func Marshal(err error) []byte {
	f := Of(err)
	detail := f.wireDetail()
	detail.Message = validUTF8(f.Error())
	b, _ := proto.Marshal(detail) // cannot fail, since all its text is valid UTF-8
	return b
}

// Unmarshal decodes an error that Marshal has encoded.
func Unmarshal(b []byte) error {
	var detail warrenv1.Fault
	if err := proto.Unmarshal(b, &detail); err != nil {
		return New(Internal, "the answer cannot be read: %w", err)
	}

	out := New(Internal, "%s", detail.GetMessage())
	out.readDetail(&detail)
	return out
}

// validUTF8 replaces invalid UTF-8 in s, which protobuf would refuse.
func validUTF8(s string) string { return strings.ToValidUTF8(s, string(unicode.ReplacementChar)) }

// FromWire undoes Wire on the calling side. Errors that never crossed the API are returned
// unchanged, except that a broken connection gets a plain message in place of the library's.
func FromWire(err error) error {
	var c *connect.Error
	if !errors.As(err, &c) {
		return err
	}

	if isBrokenConnection(c) {
		out := New(Unavailable, "the connection broke off before the answer came").
			Try("check whether it took effect, then again if needed").Because("broken")
		out.Err = err
		return out
	}
	return Of(err)
}

// isBrokenConnection reports whether c means that the connection ended during a call.
func isBrokenConnection(c *connect.Error) bool {
	var f *Error
	if c.IsRemote() || errors.As(c, &f) { // the server responded, or the failure is already explained
		return false
	}
	if errors.Is(c, context.Canceled) || errors.Is(c, context.DeadlineExceeded) {
		return false
	}

	var op *net.OpError
	cause := c.Message()
	switch {
	case errors.As(c, &op), errors.Is(c, io.EOF), errors.Is(c, io.ErrUnexpectedEOF):
		return true
	default: // net/http does not export the types of its HTTP/2 errors
		return strings.Contains(cause, "http2: ") || strings.Contains(cause, "unexpected EOF") || strings.HasPrefix(cause, "stream error: ")
	}
}

// readWire fills in e from c, a Connect error in e's chain.
func (e *Error) readWire(c *connect.Error) {
	if isBrokenConnection(c) {
		e.Kind = Unavailable
		e.Reason = "broken"
		e.Message = strings.Replace(e.Message, c.Error(), "the connection broke off", 1)
		return
	}

	e.Kind = kindOfCode(c.Code())
	e.Hint = rpc.Hint(c)
	// Drop the name of the Connect code from the message, since the kind says the same.
	e.Message = strings.Replace(e.Message, c.Error(), firstNonEmpty(c.Message(), e.Kind.String()), 1)

	for _, d := range c.Details() {
		v, err := connectproto.UnmarshalErrorDetail(d)
		if err != nil {
			continue
		}
		if f, ok := v.(*warrenv1.Fault); ok {
			e.readDetail(f)
			return
		}
	}
}

func connectCodeOf(k Kind) connect.Code {
	switch k {
	case Invalid:
		return connect.CodeInvalidArgument
	case Denied:
		return connect.CodePermissionDenied
	case NotFound:
		return connect.CodeNotFound
	case Conflict:
		return connect.CodeFailedPrecondition
	case Unavailable:
		return connect.CodeUnavailable
	case Internal: // as for unknown kinds, below
	}
	return connect.CodeInternal
}

func kindOfCode(c connect.Code) Kind {
	switch c {
	case connect.CodeInvalidArgument, connect.CodeOutOfRange:
		return Invalid
	case connect.CodePermissionDenied, connect.CodeUnauthenticated:
		return Denied
	case connect.CodeNotFound:
		return NotFound
	case connect.CodeFailedPrecondition, connect.CodeAlreadyExists, connect.CodeAborted:
		return Conflict
	// A node that does not know a call is an older node: another may know it.
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled,
		connect.CodeResourceExhausted, connect.CodeUnimplemented:
		return Unavailable
	case connect.CodeInternal, connect.CodeUnknown, connect.CodeDataLoss: // as for unknown codes, below
	}
	return Internal
}

// Conversion puts every error that a handler returns through Wire, and every
// error that a unary call gets through FromWire. A streaming client's errors
// need no conversion: Of, Format and ExitCode read them as they are.
func Conversion() rpc.Option {
	return rpc.Options(
		rpc.InterceptHandlers(func(ctx context.Context, _ string, next func(context.Context) error) error {
			return Wire(next(ctx))
		}),
		rpc.InterceptCalls(func(ctx context.Context, _ string, next func(context.Context) error) error {
			return FromWire(next(ctx))
		}),
	)
}
