package codec

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// helper is a running codec process, with the pipes to and from it.
type helper struct {
	process   *os.Process
	commands  *os.File
	responses *os.File
	exited    chan struct{} // closed when the process has exited
	exitErr   error         // the result of Wait, valid once exited is closed
}

// errTimeout means that the helper did not respond in time.
var errTimeout = errors.New("the codec helper did not answer in time")

// roundTrip sends message, and reads one response of at most limit bytes.
func (h *helper) roundTrip(ctx context.Context, message []byte, timeout time.Duration, limit int) (response, error) {
	stop := context.AfterFunc(ctx, h.kill)
	defer stop()

	deadline := time.Now().Add(timeout)
	if err := errors.Join(h.commands.SetWriteDeadline(deadline), h.responses.SetReadDeadline(deadline)); err != nil {
		return response{}, fmt.Errorf("bound the codec helper's time: %w", err)
	}

	// A dying helper's last response explains more than a failed write, so it is read regardless.
	_, sendErr := h.commands.Write(message)
	resp, err := readResponse(h.responses, limit)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return response{}, fmt.Errorf("%w (%v)", errTimeout, timeout)
	case err == nil && resp.kind == kindFailed:
		return response{}, fmt.Errorf("the codec helper failed: %s", resp.failureReason())
	case err == nil:
		return resp, sendErr
	}
	return response{}, err
}

func (h *helper) kill() { _ = h.process.Kill() }

// killAndWait kills the process, waits until it has exited, and closes the pipes.
func (h *helper) killAndWait() {
	h.kill()
	<-h.exited
	_ = h.commands.Close()
	_ = h.responses.Close()
}

// stopAfterError ends the helper after err was noticed. It returns err, with the exit status added
// if the helper died by itself.
func (h *helper) stopAfterError(err error) error {
	// A helper that closed its pipe is about to end, by itself.
	if !errors.Is(err, errTimeout) && !errors.Is(err, errMalformed) {
		select {
		case <-h.exited:
		case <-time.After(time.Second):
		}
	}

	select {
	case <-h.exited:
		var exit *exec.ExitError
		if errors.As(h.exitErr, &exit) {
			err = fmt.Errorf("%w (it ended: %w)", err, exit)
		}
	default:
	}

	h.killAndWait()
	return err
}
