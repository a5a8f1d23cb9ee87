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

// RunHelper is the main function of the holder, the process that keeps terminals alive. For any
// other command line it does nothing, and isHolder is false.
func RunHelper(args []string, handle Handler) (code int, isHolder bool) {
	if len(args) != 3 || args[1] != holderArg {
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
		fmt.Fprintf(os.Stdout, "warren: %s is only for the node to run: %v\n", holderArg, err)
		return 2, true
	}

	// Closing stdout tells the node that the pipe listens. The node closes stdin once it has
	// dialled.
	_ = os.Stdout.Close()
	go func() { // ends with the process
		_, _ = io.Copy(io.Discard, os.Stdin)
		l.connected.Store(true)
	}()

	acceptLoop(context.Background(), l, path, handle)
	return 0, true
}

type pipeListener struct {
	*namedpipe.Listener
	name string
	// connected is true once the node has connected, or has given up.
	connected atomic.Bool
}

func (l *pipeListener) acceptConn() (*Conn, error) {
	c, err := l.AcceptWithin(checkEvery)
	if err != nil {
		return nil, err
	}
	return connOver(pipeSocket{c}), nil
}

func (l *pipeListener) awaitsNode() bool { return !l.connected.Load() }

func (l *pipeListener) isReplaced(path string) bool {
	current, err := pipeAt(path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errStale)
	}
	return current.name != l.name
}
