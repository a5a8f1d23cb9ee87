package rawconn

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"google.golang.org/protobuf/proto"

	"warren/node/fault"
	"warren/session"
)

// Limits on the HTTP header and body of an upgrade, in bytes.
const (
	maxHead = 4 << 10
	maxBody = 256 << 10
)

const upgradeHeaders = "Connection: Upgrade\r\nUpgrade: warren\r\n\r\n"

// ErrUnknown means that the server does not have the path.
var ErrUnknown = errors.New("the node does not know the request")

// Dial sends request over conn as an HTTP upgrade, and returns conn as a raw connection. On failure
// it closes conn, and returns the error that the server sent, ErrUnknown or session.ErrLost.
func Dial(ctx context.Context, conn net.Conn, host, path string, request proto.Message) (session.Conn, error) {
	stop := context.AfterFunc(ctx, func() { session.Reset(conn) })
	err := requestUpgrade(conn, host, path, request)
	if !stop() {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return withHalfClose(conn), nil
}

func requestUpgrade(conn net.Conn, host, path string, request proto.Message) error {
	body, err := proto.Marshal(request)
	if err != nil {
		return fault.New(fault.Invalid, "the request is not valid: %w", err)
	}
	if len(body) > maxBody {
		return fault.New(fault.Invalid, "the request is too long: %d bytes", len(body))
	}
	if _, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n%s%s", path, host, len(body), upgradeHeaders, body); err != nil {
		return session.ErrLost
	}

	// Read the header byte by byte, so that no data after it is consumed.
	var head []byte
	for next := make([]byte, 1); !bytes.HasSuffix(head, []byte("\r\n\r\n")); head = append(head, next[0]) {
		if _, err := io.ReadFull(conn, next); err != nil || len(head) > maxHead {
			return session.ErrLost
		}
	}

	response, err := http.ReadResponse(bufio.NewReader(io.MultiReader(bytes.NewReader(head), io.LimitReader(conn, maxBody))), nil)
	if err != nil {
		return session.ErrLost
	}
	defer response.Body.Close()

	switch response.StatusCode {
	case http.StatusSwitchingProtocols:
		return nil
	case http.StatusConflict:
		if body, err = io.ReadAll(response.Body); err != nil {
			return session.ErrLost
		}
		return fault.Unmarshal(body)
	}
	return ErrUnknown
}

// Take accepts an upgrade request and returns its connection, which the caller has to close.
type Take = func() (session.Conn, error)

// Handler returns the server's side of Dial. If serve returns an error without having taken the
// connection, the error is sent to the client.
func Handler[R any, P interface {
	*R
	proto.Message
}](serve func(ctx context.Context, request P, take Take) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		request := P(new(R))
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
		if err != nil || r.Header.Get("Upgrade") != "warren" || proto.Unmarshal(body, request) != nil {
			http.Error(w, "this is no request for a connection", http.StatusBadRequest)
			return
		}

		taken := false
		err = serve(r.Context(), request, func() (session.Conn, error) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				return nil, err
			}
			taken = true
			if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\n"+upgradeHeaders); err != nil {
				return nil, errors.Join(err, conn.Close())
			}
			return withHalfClose(conn), nil
		})
		if err != nil && !taken {
			w.WriteHeader(http.StatusConflict)
			_, _ = w.Write(fault.Marshal(err))
		}
	}
}

// withHalfClose returns conn with a CloseWrite method, wrapping it if it has none.
func withHalfClose(conn net.Conn) session.Conn {
	if c, ok := conn.(session.Conn); ok {
		return c
	}
	return &chunkedConn{Conn: conn}
}
