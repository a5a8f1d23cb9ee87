package shell

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"warren/mesh/identity"
	"warren/session"
)

// In a session with agent_listener only the device sends: first the path of its
// socket, then agentCall for each program that connects to it. The technician's
// side answers each call with a side connection.
const agentCall = "+"

const (
	maxAgentConns = 128 // at a time; further programs wait
	maxAgentPath  = 108 // sun_path
)

// AgentSocket waits until a session with agent_listener listens, and gives the
// path for the agent_socket of later sessions.
func AgentSocket(ctx context.Context, s session.Stream) (string, error) {
	message, err := s.Receive(ctx)
	if err != nil {
		return "", err
	}
	path := string(message)
	if !strings.HasPrefix(path, "/") || !identity.ValidText(path, maxAgentPath) {
		return "", fmt.Errorf("the agent's socket %.80q: %w", path, errFrame)
	}
	return path, nil
}

// AnswerAgent follows AgentSocket. Until the session ends, it calls answer on a
// new goroutine for each program that connects to the socket. answer opens a side
// connection and joins it to the agent; its ctx ends with the session.
func AnswerAgent(ctx context.Context, s session.Stream, answer func(ctx context.Context)) error {
	ctx, cancel := context.WithCancel(ctx)
	var calls errgroup.Group
	calls.SetLimit(maxAgentConns)
	defer func() {
		cancel()
		_ = calls.Wait() // none fails
	}()
	for {
		message, err := s.Receive(ctx)
		if err != nil {
			return err
		}
		if string(message) != agentCall {
			return fmt.Errorf("call for the agent: %w", errFrame)
		}
		calls.Go(func() error {
			answer(ctx)
			return nil
		})
	}
}
