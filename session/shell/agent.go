package shell

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"warren/mesh/identity"
	"warren/session"
)

// agentCall is the message that asks for a connection to the technician's SSH agent. An agent is
// forwarded in a session of its own, requested with agent_listener, in which only the device sends:
// first the path of its socket, then agentCall for each program that connects to that socket. The
// technician's side responds to each call with a side connection, an extra stream of the session.
const agentCall = "+"

const (
	maxAgentConns = 128 // at a time; further programs wait
	maxAgentPath  = 108 // sun_path
)

// AgentSocket waits until the device listens in an agent_listener session. It returns the socket's
// path, which later sessions pass as agent_socket.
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

// AnswerAgent must be called after AgentSocket. Until the session ends, it calls answer on a new
// goroutine for each program that connects to the socket. answer must open a side connection and
// connect it to the agent; its ctx ends with the session.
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
