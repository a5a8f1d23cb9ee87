package client

import (
	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
)

// SecretNeeded is the reason of an error that giving a source's secret would cure.
const SecretNeeded = "secret-needed"

// SourceKinds describes the kinds of sources. It needs no node.
func SourceKinds() []*agentlessv1.Kind { return source.Kinds() }

// SourceKind is the description of one kind, or nil.
func SourceKind(name string) *agentlessv1.Kind { return source.KindOf(name) }
