package main

import (
	"strings"
	"testing"

	"connectrpc.com/connect/v2"

	agentlessv1 "warren/api/warren/agentless/v1"
)

func TestAProfileIsSummedUpOrRefusedWithItsLine(t *testing.T) {
	s := &service{}
	p, err := s.CheckProfile(t.Context(), &agentlessv1.Profile{Text: []byte("inventory:\n  serial: 1.3.6.1.4.1.99999.1.0\n")})
	if err != nil || p.GetSummary() != "serial" {
		t.Errorf("got %v, %v", p, err)
	}
	_, err = s.CheckProfile(t.Context(), &agentlessv1.Profile{Text: []byte("inventory:\n  colour: red\n")})
	if connect.CodeOf(err) != connect.CodeInvalidArgument || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("got %v", err)
	}
	if all, err := s.BuiltInProfiles(t.Context(), nil); err != nil || len(all.GetProfiles()) == 0 {
		t.Errorf("got %v, %v", all, err)
	}
}
