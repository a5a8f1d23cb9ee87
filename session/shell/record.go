package shell

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/vt"
)

const (
	// maxRecorded is how much is recorded of a command without a terminal, in bytes. More is
	// usually a file that is being copied.
	maxRecorded = 1 << 20
	cutNotice   = "\r\n[warren: the output after the first MiB was not recorded]\r\n"
	// seekEvery is how many bytes of output lie between two seek points.
	seekEvery = 256 << 10
)

// Subject implements session.Recordable.
func (*Kind) Subject(r session.Request) session.Subject {
	asked, err := decodeRequest(r.Payload)
	switch {
	case err != nil || asked.agentListener: // nothing is run
		return session.Subject{}
	case asked.terminal:
		return session.Subject{Kind: session.TerminalRecording, Resumes: fmt.Sprintf("%.32s", asked.resume.GetTerminal())}
	}
	return session.Subject{Kind: session.CommandRecording}
}

// recordedStream records the output and the sizes that pass a stream, and never the input.
type recordedStream struct {
	session.Stream
	recorder session.Recorder
	terminal bool
	// watching says that the sizes are the owner's, which the device announces.
	watching bool

	mu         sync.Mutex
	size       []byte
	clipboard  vt.ClipboardFilter
	total      int
	sincePoint int
}

func recordStream(s session.Stream, recorder session.Recorder, asked request) *recordedStream {
	r := &recordedStream{Stream: s, recorder: recorder, terminal: asked.terminal, watching: asked.watch}
	if !asked.watch {
		r.resized(asked.columns, asked.rows)
	}
	if command := cmp.Or(asked.command, strings.Join(asked.argv, " ")); command != "" {
		recorder.Add(session.EventCommand, []byte(command))
	}
	return r
}

// Send implements session.Stream.
func (r *recordedStream) Send(ctx context.Context, message []byte) error {
	f, _ := decode(message) // what is no frame has no kind
	if f.kind == frameStdout || f.kind == frameStderr {
		r.printed(f.data)
	}
	if f.kind == frameState && r.watching {
		var state warrenv1.TerminalState
		if proto.Unmarshal(f.data, &state) == nil {
			r.resized(side(int(state.GetColumns())), side(int(state.GetRows())))
		}
	}
	return r.Stream.Send(ctx, message)
}

// Receive implements session.Stream.
func (r *recordedStream) Receive(ctx context.Context) ([]byte, error) {
	message, err := r.Stream.Receive(ctx)
	if err != nil {
		return nil, err
	}
	if f, err := decode(message); err == nil && f.kind == frameResize && f.columns > 0 && f.rows > 0 && r.terminal && !r.watching {
		r.resized(f.columns, f.rows)
	}
	return message, nil
}

func (r *recordedStream) resized(columns, rows uint16) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.size = fmt.Appendf(nil, "%dx%d", columns, rows)
	r.recorder.Add(session.EventSize, r.size)
}

func (r *recordedStream) printed(output []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.terminal {
		r.add(output)
		return
	}
	if r.total > maxRecorded {
		return
	}
	kept := output[:min(len(output), maxRecorded-r.total)]
	r.total += len(output)
	r.add(bytes.ReplaceAll(kept, []byte("\n"), []byte("\r\n"))) // as a terminal's driver would
	if r.total > maxRecorded {
		r.add([]byte(cutNotice))
		r.recorder.Cut()
	}
}

func (r *recordedStream) add(output []byte) {
	if r.sincePoint >= seekEvery {
		r.sincePoint = 0
		r.recorder.SeekPoint()
		r.recorder.Add(session.EventSize, r.size)
	}
	r.sincePoint += len(output)
	r.recorder.Add(session.EventOutput, r.clipboard.Filter(output))
}
