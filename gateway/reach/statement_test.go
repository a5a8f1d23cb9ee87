package reach

import (
	"bytes"
	"context"
	"errors"
	"testing"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

type fakeGateway func(*gatewayv1.GetStateRequest) (*warrenv1.Statement, error)

func (f fakeGateway) Get(_ context.Context, req *gatewayv1.GetStateRequest) (*warrenv1.Statement, error) {
	return f(req)
}

func TestOnlyTheGatewaysFreshWordCounts(t *testing.T) {
	key, _ := identity.NodeKeyFromSeed(bytes.Repeat([]byte{1}, 32))
	other, _ := identity.NodeKeyFromSeed(bytes.Repeat([]byte{2}, 32))
	state := &gatewayv1.State{Networks: []*gatewayv1.NetworkState{{Id: "a", Reach: lost}, {Id: "b", Reach: 99}}}
	var old *warrenv1.Statement
	got, err := Ask(t.Context(), fakeGateway(func(req *gatewayv1.GetStateRequest) (_ *warrenv1.Statement, err error) {
		old, err = Sign(key, req, state)
		return old, err
	}), key.ID(), false)
	if n := Networks(got); err != nil || n["a"] != lost || n["b"] != good {
		t.Fatalf("%v, %v", n, err)
	}
	for name, g := range map[string]fakeGateway{
		"replayed":    func(*gatewayv1.GetStateRequest) (*warrenv1.Statement, error) { return old, nil },
		"empty":       func(*gatewayv1.GetStateRequest) (*warrenv1.Statement, error) { return &warrenv1.Statement{}, nil },
		"another key": func(req *gatewayv1.GetStateRequest) (*warrenv1.Statement, error) { return Sign(other, req, state) },
		"altered": func(req *gatewayv1.GetStateRequest) (*warrenv1.Statement, error) {
			s, err := Sign(key, req, state)
			s.Payload[len(s.Payload)-1]--
			return s, err
		},
	} {
		if _, err := Ask(t.Context(), g, key.ID(), false); !errors.Is(err, identity.ErrStatement) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
