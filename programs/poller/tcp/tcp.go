package tcp

import (
	"context"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

// Kind describes the kind "tcp".
func Kind() kind.Kind {
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "tcp", Help: "Connects to a TCP port.", Target: agentlessv1.TargetForm_TARGET_FORM_HOST_PORT, Example: "10.1.0.5:445",
			Options: []*agentlessv1.Option{kind.Timeout()},
		},
		Class: "service", Timeout: 5 * time.Second,
		Open: func(s kind.Source) (kind.Prober, error) { return prober{s}, nil },
	}
}

type prober struct{ kind.Source }

func (p prober) Poll(ctx context.Context, r *kind.Reading) error {
	conn, err := p.Dialer.DialContext(ctx, "tcp", p.Target.Address())
	if err != nil {
		return p.Explain(err)
	}
	conn.Close()
	r.AddFinding("%s accepts connections.", conn.RemoteAddr())
	return nil
}
