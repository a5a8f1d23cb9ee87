package holder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"

	"warren/session/namedpipe"
)

// RunHelper is main for the holder. For any other command line ours is false, and
// it has done nothing.
func RunHelper(args []string, handle Handler) (code int, ours bool) {
	if len(args) != 3 || args[1] != helperWord {
		return 0, false
	}
	path := args[2]
	l := &pipeListener{}
	p, err := pipeAt(path)
	if err == nil {
		l.name = p.name
		l.Listener, err = p.listen()
	}
	if err != nil {
		fmt.Fprintf(os.Stdout, "warren: %s is only for the node to run: %v\n", helperWord, err)
		return 2, true
	}
	_ = os.Stdout.Close()
	go func() { // ends with the process
		_, _ = io.Copy(io.Discard, os.Stdin)
		l.connected.Store(true)
	}()
	serve(context.Background(), l, path, handle)
	return 0, true
}

type pipeListener struct {
	*namedpipe.Listener
	name string
	// connected tells that the node has connected, or never will.
	connected atomic.Bool
}

func (l *pipeListener) accept() (*Conn, error) {
	c, err := l.AcceptWithin(checkEvery)
	if err != nil {
		return nil, err
	}
	return connOver(pipeSocket{c}), nil
}

func (l *pipeListener) awaited() bool { return !l.connected.Load() }

func (l *pipeListener) replaced(path string) bool {
	now, err := pipeAt(path)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errStale) || err == nil && now.name != l.name
}
