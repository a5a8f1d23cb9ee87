package child

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime/debug"
	"sync"
	"syscall"
	"time"
)

// Program is the main function of an embedded program. It serves requests on listener until ctx
// ends, and keeps its files in dir. The requests that it sends with peers go to the node.
type Program func(ctx context.Context, listener net.Listener, dir string, peers *http.Client, log *slog.Logger) error

// Main runs a program until the process's standard input is closed, and returns the exit code.
func Main(program Program) int {
	dir := flag.String("dir", "", "the state directory")
	peers := flag.String("peers", "", "the Unix socket that leads to the node")
	flag.Parse()
	log := slog.New(slog.NewJSONHandler(os.Stderr, nil))
	if err := runProgram(program, *dir, *peers, log); err != nil {
		log.Error("an embedded program failed", "err", err)
		return 1
	}
	return 0
}

func runProgram(program Program, dir, peerSocket string, log *slog.Logger) error {
	if dir == "" {
		return errors.New("--dir is missing; this program is started by warren up")
	}

	// The node passes the listening socket as file descriptor 3.
	listener, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		return fmt.Errorf("take the socket from the node: %w", err)
	}

	// Set the process's name. Otherwise ps would show the number of the file descriptor from which
	// the program was started.
	_ = os.WriteFile("/proc/self/comm", []byte(os.Args[0]), 0)

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	go func() { // A read cannot be cancelled, so this goroutine may last until the process ends.
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()

	peers := &http.Client{Transport: &http.Transport{
		IdleConnTimeout: time.Minute,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", peerSocket)
		},
	}}
	return program(ctx, listener, dir, peers, log)
}

// Serve serves HTTP on listener. It returns once ctx has ended and all handlers have returned. A
// panic in a handler ends the process.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler, log *slog.Logger) error {
	// Each running handler holds a read lock. The write lock waits for them, and keeps new ones
	// out.
	var serving sync.RWMutex
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !serving.TryRLock() {
				panic(http.ErrAbortHandler)
			}
			defer serving.RUnlock()
			defer exitOnPanic(log)
			handler.ServeHTTP(w, r)
		}),
		Protocols:   new(http.Protocols),
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)

	defer context.AfterFunc(ctx, func() { server.Close() })()
	err := server.Serve(listener)
	serving.Lock()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// exitOnPanic ends the process after a panic, so that the node starts a new one. net/http would
// recover and carry on, although the handler may have left locks held.
func exitOnPanic(log *slog.Logger) {
	value := recover()
	if value == nil {
		return
	}
	if err, ok := value.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(value)
	}

	// The node shows err to people. The panic's value may hold anything, so only the log gets it.
	log.Error("an embedded program panicked", "err", "it panicked; the node's log has the details",
		"stack", fmt.Sprintf("%v\n%s", value, debug.Stack()))
	os.Exit(1) //nolint:forbidigo // an orderly end would wait for those locks
}
