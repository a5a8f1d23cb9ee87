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
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/node/fault"
)

const (
	// Version is the release of restic that tools/restic pins.
	Version = "0.19.1"
	// PreviousVersion is the release of restic that older versions of warren have signed. It is
	// still supported.
	PreviousVersion = "0.18.1"
	// RefusalHeader is the response header that carries an error with which the server ends
	// restic's run. Without it, restic would retry for a quarter of an hour, and then report only
	// the HTTP status.
	RefusalHeader = "Warren-Refusal"

	maxLineBytes   = 1 << 20
	maxErrorLength = 300 // characters
	// exitPartial is restic's exit code for a backup that could not read some files.
	exitPartial = 3
	// maxVanished is how many files may disappear during a backup without counting as errors. If
	// more disappear, it is more likely that a whole disk is gone.
	maxVanished = 1000
)

// ErrFailed is wrapped in the error of a run in which restic itself has reported a failure.
var ErrFailed = errors.New("restic failed")

// Repository runs restic on one repository.
type Repository struct {
	// Program is the path of restic.
	Program  string
	Password string
	// Cache is a folder for restic's cache. If it is empty, restic uses no cache.
	Cache string
	// Handler serves the repository by restic's REST protocol.
	Handler http.Handler
	// Folder, if set, is an open folder that restic inherits. See InheritFiles.
	Folder *os.File
	// ApproveSnapshot, if set, is called on another goroutine when restic has read all files and is
	// about to store the snapshot. If it fails, the snapshot is not stored, and the run ends with
	// that error.
	ApproveSnapshot func() error
	// BlocksLinks makes Backup follow only the links on the way to its paths, and none inside them.
	// This requires warren's build of restic for Linux; see tools/restic/added.
	BlocksLinks bool

	// errorOutput, if set, gets a copy of restic's standard error.
	errorOutput io.Writer
	// extraEnv is added to restic's environment.
	extraEnv []string
	// lowPriority runs restic at a lower CPU priority. restic uses all cores for as long as it can,
	// which would slow the machine's own work and make the node miss its heartbeats.
	lowPriority bool
}

// Refuse answers a request with err in RefusalHeader. If restic has sent the request, its run ends with err.
func Refuse(w http.ResponseWriter, err error) {
	w.Header().Set(RefusalHeader, base64.StdEncoding.EncodeToString(fault.Marshal(err)))
	http.Error(w, fault.Of(err).Message, http.StatusForbidden)
}

// Refusal returns the error that Refuse has put into a response's header, or nil if there is none.
func Refusal(h http.Header) error {
	raw, err := base64.StdEncoding.DecodeString(h.Get(RefusalHeader))
	if err != nil || len(raw) == 0 {
		return nil
	}
	return fault.Unmarshal(raw)
}

// runRestic serves the repository on loopback, and runs restic with args against it. It returns a
// summary of restic's errors about single files. A backup that could not read some files
// (exitPartial) does not count as an error.
func (r Repository) runRestic(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) (fileErrors string, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	secret := rand.Text()
	server := &http.Server{
		ReadHeaderTimeout: time.Minute,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		Handler:           r.guardedHandler(ctx, secret, cancel),
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer func() {
		_ = server.Close()
		serving.Wait()
	}()

	if err := checkLoopback(ctx, listener.Addr()); err != nil {
		return "", err
	}

	var stderr stderrSummary
	cmd := r.newCommand(ctx, listener.Addr(), secret, args)
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = &lineWriter{onLine: stderr.addLine}
	if r.errorOutput != nil {
		cmd.Stderr = io.MultiWriter(cmd.Stderr, r.errorOutput)
	}

	err = r.runProcess(cmd)
	if err != nil {
		// Wait for any handler that has refused a request but has not cancelled ctx yet.
		_ = server.Shutdown(ctx)
	}

	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case err == nil:
		return stderr.String(), nil
	case !errors.As(err, &exit), !exit.Exited(): // a restic that was killed says nothing about the repository
		return "", fmt.Errorf("run restic: %w", err)
	case exit.ExitCode() == exitPartial && stderr.vanished > 0: // deleted files explain the exit code
		return stderr.String(), nil
	case exit.ExitCode() == exitPartial:
		return cmp.Or(stderr.String(), "some files could not be read"), nil
	}
	return "", fmt.Errorf("%w: %s", ErrFailed, cmp.Or(stderr.String(), stderr.lastNotice, err.Error()))
}

// checkLoopback tests that the repository's loopback address accepts connections. If it did not,
// restic would retry silently for many minutes.
func checkLoopback(ctx context.Context, address net.Addr) error {
	dialer := net.Dialer{Timeout: 15 * time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", address.String())
	switch {
	case err == nil:
		return conn.Close()
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return fault.New(fault.Unavailable, "restic cannot reach its node over the loopback interface: %w", err).
		Try("allow connections to 127.0.0.1 in that machine's firewall")
}

// runProcess starts restic, and waits until it has ended.
func (r Repository) runProcess(cmd *exec.Cmd) error {
	// Linux kills restic when the thread that started it ends. Lock the thread, because
	// detach.Files could otherwise run on it, and that function ends its thread when it is done.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	if err := startProgram(cmd); err != nil {
		return err
	}
	if r.lowPriority {
		lowerPriority(cmd)
	}
	return cmd.Wait()
}

// guardedHandler wraps Handler for one run of restic. Any user of the machine can reach the
// loopback port, so the wrapper admits only requests with the run's secret. It calls endRun when
// ApproveSnapshot fails or Handler refuses a request.
func (r Repository) guardedHandler(ctx context.Context, secret string, endRun context.CancelCauseFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		_, password, _ := req.BasicAuth()
		if subtle.ConstantTimeCompare([]byte(password), []byte(secret)) != 1 || ctx.Err() != nil {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}

		if r.ApproveSnapshot != nil && req.Method == http.MethodPost && strings.HasPrefix(req.URL.Path, "/snapshots/") {
			if err := r.ApproveSnapshot(); err != nil {
				endRun(err)
				w.WriteHeader(http.StatusForbidden)
				return
			}
		}

		r.Handler.ServeHTTP(w, req)
		if err := Refusal(w.Header()); err != nil {
			endRun(err)
		}
	}
}

// newCommand returns the command that runs restic against the REST server at the given address.
// restic inherits none of the node's own RESTIC_ variables.
func (r Repository) newCommand(ctx context.Context, server net.Addr, secret string, args []string) *exec.Cmd {
	options := []string{"--json", "--no-cache"}
	if r.Cache != "" {
		options = []string{"--json", "--cleanup-cache", "--cache-dir", r.Cache}
	}
	cmd := Command(ctx, r.Program, append(options, args...)...)
	if r.Folder != nil {
		InheritFiles(cmd, r.Folder)
	}

	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "RESTIC_") })
	cmd.Env = append(cmd.Env,
		"RESTIC_REPOSITORY=rest:http://"+server.String()+"/", "RESTIC_PASSWORD="+r.Password,
		"RESTIC_REST_USERNAME=warren", "RESTIC_REST_PASSWORD="+secret, "RESTIC_PROGRESS_FPS=2")
	cmd.Env = append(cmd.Env, r.extraEnv...)
	return cmd
}

// stderrSummary sums up the lines of restic's standard error. It tells file errors, which are about
// a single file, from other messages.
type stderrSummary struct {
	firstFileError string
	fileErrorCount int
	// vanished counts the files that were deleted while restic read their folder. They are not
	// counted as file errors.
	vanished int
	// lastNotice is the last line that was not a file error: a warning, or the reason why restic
	// has ended.
	lastNotice string
}

// errorLine is a JSON line of restic's standard error.
type errorLine struct {
	Type         string `json:"message_type"`
	Message      string
	Item, During string
	Error        struct{ Message string }
}

// addLine records one line of standard error, which is either a JSON message or plain text.
func (s *stderrSummary) addLine(line []byte) error {
	var message errorLine
	if json.Unmarshal(line, &message) != nil {
		message.Message = string(line)
	}

	text := strings.Join(strings.Fields(cmp.Or(message.Error.Message, message.Message)), " ")
	if !strings.Contains(text, message.Item) {
		text = message.Item + ": " + text
	}
	text = strings.ToValidUTF8(strings.TrimPrefix(text, "Fatal: "), "?")
	text = fmt.Sprintf("%.*s", maxErrorLength, text)

	duringBackup := message.During != "" && message.During != "restore"
	fileVanished := duringBackup && strings.HasSuffix(message.Error.Message, "no such file or directory")
	switch {
	// A blank line is ignored.
	case text == "":
	case fileVanished && s.vanished < maxVanished:
		s.vanished++
	case message.Type == "error", strings.HasSuffix(message.Message, ", skipping"):
		// The message "skipping" is about an inaccessible path that restic was given.
		s.firstFileError = cmp.Or(s.firstFileError, text)
		s.fileErrorCount++
	default:
		s.lastNotice = text
	}
	return nil
}

// String returns the first file error and the number of further ones, or "" if there was none.
func (s *stderrSummary) String() string {
	if s.fileErrorCount > 1 {
		return fmt.Sprintf("%s (and %d more errors)", s.firstFileError, s.fileErrorCount-1)
	}
	return s.firstFileError
}

// lineWriter calls onLine for each complete line that is written to it.
type lineWriter struct {
	// onLine must not keep the slice, which is reused.
	onLine func([]byte) error
	// delimiter is the byte that ends a line. The default is a newline.
	delimiter string
	pending   []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	unread := p
	for {
		part, rest, endsLine := bytes.Cut(unread, []byte(cmp.Or(w.delimiter, "\n")))
		w.pending = append(w.pending, part...)
		if len(w.pending) > maxLineBytes {
			return 0, errors.New("restic wrote a line of more than 1 MiB")
		}
		if !endsLine {
			return len(p), nil
		}

		if err := w.onLine(w.pending); err != nil {
			return 0, err
		}
		w.pending = w.pending[:0]
		unread = rest
	}
}

// jsonLines returns a writer that decodes each line as a T and passes it to onMessage. It skips
// lines that do not decode.
func jsonLines[T any](onMessage func(T)) io.Writer {
	return &lineWriter{onLine: func(line []byte) error {
		var message T
		if json.Unmarshal(line, &message) == nil {
			onMessage(message)
		}
		return nil
	}}
}
