package main

import (
	"strings"
	"testing"
)

func TestRulesDoNotJoinAGroupWithOtherSettings(t *testing.T) {
	const inForce = "groups:\n- name: mine\n  labels: {team: a}\n  rules:\n  - {alert: First, expr: up}\n"
	_, err := mergeRules([]byte(inForce), []byte("groups:\n- name: mine\n  rules:\n  - {alert: Second, expr: up}\n"))
	if err == nil || !strings.Contains(err.Error(), "another value of labels") {
		t.Errorf("got %v", err)
	}
}
