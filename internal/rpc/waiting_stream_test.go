package rpc_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"warren/internal/rpc"
)

func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // pools keep their buffers through one collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// A device follows a controller for months after it has fetched the log in parts of 1 MiB.
func TestASilentStreamKeepsNoMessageAndNoBuffer(t *testing.T) {
	const streams, size = 16, 1 << 20
	sendOnce := func(server *connect.Server, message *text) {
		server.Register(connect.Method{Spec: streaming(), Handler: func(ctx context.Context, _ connect.Spec, stream connect.ServerStream) error {
			err := stream.Send(message)
			<-ctx.Done()
			return err
		}})
	}
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(sendOnce).Handler(wrapperspb.String(strings.Repeat("x", size)), rpc.Uncompressed()))
	server := httptest.NewServer(mux)
	defer server.Close()
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	before := liveBytes()
	for range streams {
		raw, err := rpc.Client(server.Client(), server.URL).CallServerStream(ctx, streaming(), &text{})
		stream, err := rpc.Open(textStream{raw}, err)
		if err != nil || !stream.Receive() || len(stream.Msg().GetValue()) != size {
			t.Fatalf("the first message has not arrived whole: %v", err)
		}
		waiting.Go(func() { stream.Receive() })
		runtime.Gosched()
	}
	if kept := liveBytes() - before; kept > streams*size/2 {
		t.Errorf("%d silent streams keep %d bytes", streams, kept)
	}
}
