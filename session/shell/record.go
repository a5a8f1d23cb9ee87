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
	"warren/internal/shellword"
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
	// seekEveryPainted replaces it while a program paints the screen, of which a seek loses what was
	// painted before its seek point. A browser replays twice this much within a second.
	seekEveryPainted = 1 << 20
)

// Subject implements session.Recordable.
func (k *Kind) Subject(r session.Request) session.Subject {
	asked, err := decodeRequest(r.Payload)
	switch {
	case err != nil || asked.agentListener: // nothing is run
		return session.Subject{}
	case asked.resume != nil:
		return k.resumedSubject(r, asked)
	case asked.terminal:
		return session.Subject{Kind: session.TerminalRecording}
	}
	return session.Subject{Kind: session.CommandRecording}
}

// resumedSubject names the colleague whose work the recording shows, so that nobody takes it for
// the technician's own.
func (k *Kind) resumedSubject(r session.Request, asked request) session.Subject {
	subject := session.Subject{Kind: session.TerminalRecording, Resumes: fmt.Sprintf("%.32s", asked.resume.GetTerminal())}
	all, _ := k.terminals.List(context.Background()) // without the holder the session shows nothing
	for _, t := range all {
		switch {
		case t.GetTerminal().GetId() != subject.Resumes:
		case asked.watch:
			subject.Watches = t.GetOwner().GetName()
		case !bytes.Equal(t.GetOwner().GetKey(), r.TechnicianKey):
			subject.TakenFrom = t.GetOwner().GetName()
		default:
			subject.TakenFrom = t.GetFormerOwner()
		}
	}
	return subject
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
	modes      vt.Modes
	total      int
	sincePoint int
}

func recordStream(s session.Stream, recorder session.Recorder, asked request) *recordedStream {
	r := &recordedStream{Stream: s, recorder: recorder, terminal: asked.terminal, watching: asked.watch}
	if !asked.watch {
		r.resized(asked.columns, asked.rows)
	}
	var words []string
	for _, word := range asked.argv {
		words = append(words, shellword.Quote(word))
	}
	if command := cmp.Or(asked.command, strings.Join(words, " ")); command != "" {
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
	if r.sincePoint >= seekEveryPainted || r.sincePoint >= seekEvery && !r.modes.Painted() {
		r.sincePoint = 0
		r.recorder.SeekPoint()
		r.recorder.Add(session.EventSize, r.size)
	}
	r.sincePoint += len(output)
	r.modes.Follow(output)
	r.recorder.Add(session.EventOutput, r.clipboard.Filter(output))
}
