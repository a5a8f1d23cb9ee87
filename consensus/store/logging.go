package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// slogSink forwards the log messages of raft and raft-wal to slog, each one level lower, because
// the events that they warn of, such as elections and lost peers, are routine.
type slogSink struct{ log *slog.Logger }

func newHCLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(slogSink{log})
	return l
}

// Accept implements hclog.SinkAdapter.
func (s slogSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	slogLevel := slog.LevelDebug
	switch level {
	case hclog.Error:
		slogLevel = slog.LevelWarn
	case hclog.Warn:
		slogLevel = slog.LevelInfo
	case hclog.Info, hclog.Debug: // these stay at slog.LevelDebug
	default:
		return
	}

	if slices.ContainsFunc(args, isClosedError) {
		slogLevel = slog.LevelDebug // the node is shutting down
	}
	if !s.log.Enabled(context.Background(), slogLevel) {
		return
	}

	var detail strings.Builder
	for i := 0; i+1 < len(args); i += 2 {
		fmt.Fprintf(&detail, "%v=%v ", args[i], args[i+1])
	}
	s.log.Log(context.Background(), slogLevel, "raft reported", "event", msg, "detail", strings.TrimSpace(detail.String()))
}

// isClosedError reports whether a log argument is an error caused by closing a local connection.
func isClosedError(arg any) bool {
	err, ok := arg.(error)
	return ok && (errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe))
}
