package restic

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/node/fault"
)

const (
	// Version is the release that tools/restic pins.
	Version = "0.18.1"
	// RefusalHeader carries a fault that ends a run. restic itself would retry for a quarter of
	// an hour, and then tell only the status.
	RefusalHeader = "Warren-Refusal"

	maxLine      = 1 << 20
	maxComplaint = 300
	exitPartial  = 3
	// More than maxVanished files that are gone are more likely a disk that is.
	maxVanished = 1000
)

// ErrFailed is wrapped where restic has ended with an error of its own.
var ErrFailed = errors.New("restic failed")

// Repository is one repository, and the program that works on it.
type Repository struct {
	Program, Password string
	// Cache is a folder for restic's cache; empty is none.
	Cache   string
	Handler http.Handler

	// background runs restic at a lower priority. It takes all cores for as long as it can, which
	// would slow the machine's own work and make the node miss its heartbeats.
	background bool
}

// Refuse answers restic so that its run ends with err.
func Refuse(w http.ResponseWriter, err error) {
	w.Header().Set(RefusalHeader, base64.StdEncoding.EncodeToString(fault.Marshal(err)))
	http.Error(w, fault.Of(err).Message, http.StatusForbidden)
}

// Refusal is the error of Refuse in an answer, or nil.
func Refusal(h http.Header) error {
	raw, err := base64.StdEncoding.DecodeString(h.Get(RefusalHeader))
	if err != nil || len(raw) == 0 {
		return nil
	}
	return fault.Unmarshal(raw)
}

// run gives restic's complaints in one sentence. An exit that only means "partial" is no error.
func (r Repository) run(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) (complained string, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	secret := rand.Text()
	server := &http.Server{
		ReadHeaderTimeout: time.Minute, BaseContext: func(net.Listener) context.Context { return ctx },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if _, given, _ := req.BasicAuth(); subtle.ConstantTimeCompare([]byte(given), []byte(secret)) != 1 || ctx.Err() != nil {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			r.Handler.ServeHTTP(w, req)
			if err := Refusal(w.Header()); err != nil {
				cancel(err)
			}
		}),
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer func() {
		_ = server.Close()
		serving.Wait()
	}()

	options := []string{"--json", "--no-cache"}
	if r.Cache != "" {
		options = []string{"--json", "--cleanup-cache", "--cache-dir", r.Cache}
	}
	cmd := Command(ctx, r.Program, append(options, args...)...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "RESTIC_") }),
		"RESTIC_REPOSITORY=rest:http://"+listener.Addr().String()+"/", "RESTIC_PASSWORD="+r.Password,
		"RESTIC_REST_USERNAME=warren", "RESTIC_REST_PASSWORD="+secret, "RESTIC_PROGRESS_FPS=2")
	var said complaints
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = &lines{each: said.add}
	err = cmd.Start()
	if err == nil {
		if r.background {
			lowerPriority(cmd)
		}
		err = cmd.Wait()
	}
	if err != nil {
		_ = server.Shutdown(ctx) // the handler that has refused may not have returned yet
	}
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case err == nil:
		return said.String(), nil
	case !errors.As(err, &exit):
		return "", fmt.Errorf("run restic: %w", err)
	case exit.ExitCode() == exitPartial && said.vanished > 0:
		return said.String(), nil
	case exit.ExitCode() == exitPartial:
		return cmp.Or(said.String(), "some files could not be read"), nil
	}
	return "", fmt.Errorf("%w: %s", ErrFailed, cmp.Or(said.String(), said.last, err.Error()))
}

// complaints collects restic's standard error.
type complaints struct {
	first string
	count int
	// vanished counts files that were deleted while restic read their folder, which is no fault.
	vanished int
	// last is a line that is no complaint about a file: a warning, or why restic has ended.
	last string
}

func (c *complaints) add(line []byte) error {
	var m struct {
		Type         string `json:"message_type"`
		Message      string
		Item, During string
		Error        struct{ Message string }
	}
	if json.Unmarshal(line, &m) != nil {
		m.Message = string(line)
	}
	text := strings.Join(strings.Fields(cmp.Or(m.Error.Message, m.Message)), " ")
	if !strings.Contains(text, m.Item) {
		text = m.Item + ": " + text
	}
	text = fmt.Sprintf("%.*s", maxComplaint, strings.ToValidUTF8(strings.TrimPrefix(text, "Fatal: "), "?"))
	switch {
	case text == "":
	case m.During != "" && m.During != "restore" && strings.HasSuffix(m.Error.Message, "no such file or directory") && c.vanished < maxVanished:
		c.vanished++
	case m.Type == "error":
		c.first = cmp.Or(c.first, text)
		c.count++
	default:
		c.last = text
	}
	return nil
}

func (c *complaints) String() string {
	if c.count > 1 {
		return fmt.Sprintf("%s (and %d more errors)", c.first, c.count-1)
	}
	return c.first
}

// lines hands what is written to it to a function, line by line.
type lines struct {
	each func([]byte) error
	rest []byte
}

func (l *lines) Write(p []byte) (int, error) {
	for more := p; ; {
		line, after, whole := bytes.Cut(more, []byte("\n"))
		if l.rest = append(l.rest, line...); len(l.rest) > maxLine {
			return 0, errors.New("restic wrote a line of more than 1 MiB")
		}
		if !whole {
			return len(p), nil
		}
		if err := l.each(l.rest); err != nil {
			return 0, err
		}
		l.rest, more = l.rest[:0], after
	}
}

// messages decodes each line that is JSON.
func messages[T any](each func(T)) io.Writer {
	return &lines{each: func(line []byte) error {
		var m T
		if json.Unmarshal(line, &m) == nil {
			each(m)
		}
		return nil
	}}
}
