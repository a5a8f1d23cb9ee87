package rpc_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"warren/internal/rpc"
)

const (
	unaryPath  = "/test.Echo/Unary"
	streamPath = "/test.Echo/Stream"
)

type text = wrapperspb.StringValue

// answer is the implementation of both procedures of the test's service.
type answer func(ctx context.Context, question string) (string, error)

func unary() connect.Spec { return connect.Spec{Procedure: unaryPath} }

func streaming() connect.Spec {
	return connect.Spec{Procedure: streamPath, StreamType: connect.StreamTypeServer}
}

// register does what a generated Register function does.
func register(server *connect.Server, a answer) {
	handle := func(ctx context.Context, _ connect.Spec, stream connect.ServerStream) error {
		var question text
		if err := stream.Receive(&question); err != nil {
			return err
		}
		out, err := a(ctx, question.GetValue())
		if err != nil {
			return err
		}
		return stream.Send(wrapperspb.String(out))
	}
	server.Register(connect.Method{Spec: unary(), Handler: handle}, connect.Method{Spec: streaming(), Handler: handle})
}

func serve(t *testing.T, a answer, options ...rpc.Option) *httptest.Server {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(register).Handler(a, options...))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server
}

func ask(ctx context.Context, server *httptest.Server, question string, options ...rpc.Option) (string, error) {
	var out text
	err := rpc.Client(server.Client(), server.URL, options...).CallUnary(ctx, unary(), wrapperspb.String(question), &out)
	return out.GetValue(), err
}

// textStream does what a generated client's stream does.
type textStream struct{ connect.ClientStream }

func (s textStream) Receive() (*text, error) {
	out := new(text)
	return out, s.ClientStream.Receive(out)
}

func askStream(t *testing.T, server *httptest.Server) (answers []string, _ error) {
	t.Helper()
	raw, err := rpc.Client(server.Client(), server.URL).CallServerStream(t.Context(), streaming(), wrapperspb.String("hello"))
	stream, err := rpc.Open(textStream{raw}, err)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	for stream.Receive() {
		answers = append(answers, stream.Msg().GetValue())
	}
	return answers, stream.Err()
}

func echo(_ context.Context, question string) (string, error) { return question, nil }

func failWith(err error) answer {
	return func(context.Context, string) (string, error) { return "", err }
}

func TestMessagesHaveNoLimitUnlessOneIsGiven(t *testing.T) {
	large := strings.Repeat("x", 5<<20)
	if got, err := ask(t.Context(), serve(t, echo), large); err != nil || got != large {
		t.Errorf("%d bytes came back: %v", len(got), err)
	}
	if _, err := ask(t.Context(), serve(t, echo), large, rpc.ReadLimit(1<<10)); connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Errorf("a client with a limit gets %v", err)
	}
}

func TestARequestOverTheLimitKeepsItsCode(t *testing.T) {
	replace := rpc.InterceptHandlers(func(ctx context.Context, _ string, next func(context.Context) error) error {
		if next(ctx) != nil {
			return errors.New("replaced")
		}
		return nil
	})
	_, err := ask(t.Context(), serve(t, echo, rpc.ReadLimit(4), replace), "too long")
	if connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Errorf("the caller gets %v", err)
	}
}

func TestErrorsReachTheCaller(t *testing.T) {
	refusal := rpc.Refuse(connect.CodeNotFound, "another name", "no %q", "pc")
	_, passedOn := ask(t.Context(), serve(t, failWith(refusal)), "")
	for name, c := range map[string]struct {
		err        error
		want, hint string
	}{
		"plain":     {errors.New("the disk is full"), "unknown: the disk is full", ""},
		"deadline":  {context.DeadlineExceeded, "deadline_exceeded: context deadline exceeded", ""},
		"refusal":   {refusal, `not_found: no "pc"`, "another name"},
		"passed on": {passedOn, `not_found: no "pc"`, ""},
	} {
		server := serve(t, failWith(c.err))
		_, unaryErr := ask(t.Context(), server, "")
		_, streamErr := askStream(t, server)
		for _, err := range []error{unaryErr, streamErr} {
			if err == nil || err.Error() != c.want || rpc.Hint(err) != c.hint || !rpc.IsRemote(err) {
				t.Errorf("%s: the caller gets %v with the hint %q", name, err, rpc.Hint(err))
			}
		}
	}
}

// Released members read these bytes.
func TestResponsesOnTheWire(t *testing.T) {
	server := serve(t, failWith(rpc.Refuse(connect.CodeNotFound, "another name", "no pc")))
	for _, c := range []struct{ path, contentType, request, hint, body string }{
		{unaryPath, "application/json", `""`, "another name", `{"code":"not_found","message":"no pc"}`},
		{streamPath, "application/connect+json", "\x00\x00\x00\x00\x02\"\"", "", `"metadata":{"Warren-Hint":["another name"]}`},
		{"/test.Echo/Newer", "application/json", `""`, "", "404 page not found"},
	} {
		res, err := server.Client().Post(server.URL+c.path, c.contentType, strings.NewReader(c.request))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || res.Header.Get(rpc.HintHeader) != c.hint || !strings.Contains(string(body), c.body) {
			t.Errorf("%s answers %v %q: %v", c.path, res.Header, body, err)
		}
	}
}

func TestAnInterceptorRepeatsACall(t *testing.T) {
	answers := make(chan error, 2)
	answers <- rpc.Refuse(connect.CodePermissionDenied, "unlock", "locked")
	answers <- errors.New("something else")
	server := serve(t, func(context.Context, string) (string, error) { return "", <-answers })
	again := rpc.InterceptCalls(func(ctx context.Context, _ string, next func(context.Context) error) error {
		if err := next(ctx); rpc.Hint(err) != "unlock" {
			return err
		}
		return next(ctx)
	})
	_, err := ask(t.Context(), server, "", again)
	if err == nil || err.Error() != "unknown: something else" || rpc.Hint(err) != "" {
		t.Errorf("the second call gives %v with the hint %q", err, rpc.Hint(err))
	}
}

func TestTheFirstInterceptorIsTheOutermost(t *testing.T) {
	wrap := func(word string) rpc.Option {
		return rpc.InterceptHandlers(func(ctx context.Context, procedure string, next func(context.Context) error) error {
			return errors.New(word + " " + procedure + " " + next(ctx).Error())
		})
	}
	_, err := ask(t.Context(), serve(t, failWith(errors.New("failed")), wrap("outer"), wrap("inner")), "")
	if want := "unknown: outer " + unaryPath + " inner " + unaryPath + " failed"; err == nil || err.Error() != want {
		t.Errorf("the caller gets %v", err)
	}
}

func TestAStreamEndsWithoutAnError(t *testing.T) {
	if got, err := askStream(t, serve(t, echo)); err != nil || len(got) != 1 || got[0] != "hello" {
		t.Errorf("the stream gives %q and %v", got, err)
	}
}

func TestAHandlerReadsTheRequestHeader(t *testing.T) {
	server := serve(t, func(ctx context.Context, name string) (string, error) { return rpc.RequestHeader(ctx).Get(name), nil })
	ctx, call := connect.NewClientContext(t.Context())
	call.RequestHeader().Set("Warren-Caller", "anna")
	if got, err := ask(ctx, server, "Warren-Caller"); err != nil || got != "anna" {
		t.Errorf("the handler reads %q: %v", got, err)
	}
	if header := rpc.RequestHeader(t.Context()); len(header) != 0 {
		t.Errorf("outside a handler, the header is %v", header)
	}
}
