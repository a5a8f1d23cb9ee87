package sshproxy

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/session/shell"
)

// agentSocket returns the path of the socket on the device through which programs reach the
// client's SSH agent. The first call creates the socket. As with sshd, the socket lasts as long as
// the SSH connection, so ctx must be the connection's context.
func (s *server) agentSocket(ctx context.Context) (string, error) {
	return s.agent.get(func() (string, error) {
		payload, err := shell.Payload(&warrenv1.ShellRequest{AgentListener: true})
		if err != nil {
			return "", err
		}
		listener, err := s.openSession(ctx, shell.Verb, "ssh agent", payload)
		if err != nil {
			return "", err
		}

		path, err := shell.AgentSocket(ctx, listener)
		if err != nil {
			_ = listener.Close()
			return "", err
		}

		s.running.Go(func() {
			defer listener.Close()
			defer s.agent.reset()
			// The error is ignored: if forwarding the agent fails, commands go on without it.
			_ = shell.AnswerAgent(ctx, listener, func(ctx context.Context) {
				if conn, err := listener.Connect(ctx, nil); err == nil {
					s.connectToClient(conn, "auth-agent@openssh.com", nil)
				}
			})
		})
		return path, nil
	})
}
