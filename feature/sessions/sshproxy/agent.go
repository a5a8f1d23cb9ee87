package sshproxy

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/session/shell"
)

// agentSocket is where programs on the device reach the client's agent. As with
// sshd, it lasts as long as the connection, whose context ctx is.
func (s *server) agentSocket(ctx context.Context) (string, error) {
	return s.agent.get(func() (string, error) {
		payload, err := shell.Payload(&warrenv1.ShellRequest{AgentListener: true})
		if err != nil {
			return "", err
		}
		listener, err := s.open(ctx, shell.Verb, "ssh agent", payload)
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
			defer s.agent.forget()
			// Commands go on without an agent, however this ends.
			_ = shell.AnswerAgent(ctx, listener, func(ctx context.Context) {
				if conn, err := listener.Connect(ctx, nil); err == nil {
					s.connectBack(conn, "auth-agent@openssh.com", nil)
				}
			})
		})
		return path, nil
	})
}
