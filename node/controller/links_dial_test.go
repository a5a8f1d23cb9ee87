package controller

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"warren/mesh/identity"
	"warren/node/peertls"
)

func TestRequestsThatBeginTogetherShareOneDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		defer serving.Wait()
		defer cancel()
		pipe := peertls.NewPipe()
		serving.Go(func() { _ = peertls.Serve(ctx, peertls.Server(http.NotFoundHandler(), nil), pipe) })
		var dials atomic.Int32
		links := &Links{Connect: func(identity.NodeID) *http.Transport {
			return peertls.Transport(func(ctx context.Context) (net.Conn, error) {
				time.Sleep(time.Second)
				if dials.Add(1) == 1 {
					return nil, errors.New("no answer")
				}
				return pipe.Dial(ctx)
			})
		}}
		defer links.Reconnect()
		for round, wantFailed := range []int32{6, 0, 0} {
			var asking sync.WaitGroup
			var failed atomic.Int32
			for range 6 {
				asking.Go(func() {
					req, _ := http.NewRequestWithContext(ctx, http.MethodGet, URL, nil)
					if res, err := links.To(identity.NodeID{1}).RoundTrip(req); err != nil || res.Body.Close() != nil {
						failed.Add(1)
					}
				})
			}
			asking.Wait()
			if int(dials.Load()) != round+1 || failed.Load() != wantFailed {
				t.Errorf("round %d: %d dials, and %d requests failed", round, dials.Load(), failed.Load())
			}
			links.Reconnect()
			time.Sleep(time.Second)
		}
	})
}

// measuredConn notes the longest write.
type measuredConn struct {
	net.Conn
	longest *atomic.Int64
}

func (c measuredConn) Write(p []byte) (int, error) {
	c.longest.Store(max(c.longest.Load(), int64(len(p))))
	return c.Conn.Write(p)
}

func TestALongRequestArrivesWholeInSmallFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		defer serving.Wait()
		defer cancel()
		pipe := peertls.NewPipe()
		arrived := make(chan []byte, 1)
		keep := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			arrived <- body
		})
		serving.Go(func() { _ = peertls.Serve(ctx, peertls.Server(keep, nil), pipe) })
		var longest atomic.Int64
		links := &Links{Connect: func(identity.NodeID) *http.Transport {
			return peertls.Transport(func(ctx context.Context) (net.Conn, error) {
				conn, err := pipe.Dial(ctx)
				return measuredConn{conn, &longest}, err
			})
		}}
		defer links.Reconnect()

		body := bytes.Repeat([]byte("libexample 1.0\n"), 10_000)
		req, _ := http.NewRequestWithContext(ctx, http.MethodPost, URL, bytes.NewReader(body))
		res, err := links.To(identity.NodeID{1}).RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if got := <-arrived; !bytes.Equal(got, body) {
			t.Errorf("%d of %d bytes arrived", len(got), len(body))
		}
		const frameHeader = 9
		if longest.Load() > largestFrame+frameHeader {
			t.Errorf("a write had %d bytes", longest.Load())
		}
	})
}

func TestAMemberWithAnOpenStreamMakesOneHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		defer serving.Wait()
		defer cancel()

		pipe := peertls.NewPipe()
		holdStream := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/stream" {
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			}
		})
		serving.Go(func() { _ = peertls.Serve(ctx, peertls.Server(holdStream, nil), pipe) })

		var dials atomic.Int32
		links := &Links{Connect: func(identity.NodeID) *http.Transport {
			return peertls.Transport(func(ctx context.Context) (net.Conn, error) {
				dials.Add(1)
				return pipe.Dial(ctx)
			})
		}}
		defer links.Reconnect()
		get := func(path string) io.Closer {
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, URL+path, nil)
			res, err := links.To(identity.NodeID{1}).RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			return res.Body
		}

		stream := get("/stream")
		for range 10 {
			time.Sleep(time.Minute)
			_ = get("/reading").Close()
		}
		if dials.Load() != 1 {
			t.Errorf("%d dials in ten minutes", dials.Load())
		}

		_ = stream.Close()
		time.Sleep(5 * time.Minute)
		_ = get("/reading").Close()
		if dials.Load() != 2 {
			t.Errorf("%d dials, so a connection without a stream has stayed open", dials.Load())
		}
	})
}
