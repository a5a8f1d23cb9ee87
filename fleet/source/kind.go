package source

import (
	"cmp"
	"embed"
	"io/fs"
	"slices"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"

	agentlessv1 "warren/api/warren/agentless/v1"
)

//go:embed all:kinds
var kindFiles embed.FS

//nolint:gochecknoglobals // never written
var loadKinds = sync.OnceValue(func() (out []*agentlessv1.Kind) {
	names, _ := fs.Glob(kindFiles, "kinds/*.json")
	for _, name := range names {
		kind := &agentlessv1.Kind{}
		if text, err := kindFiles.ReadFile(name); err == nil && protojson.Unmarshal(text, kind) == nil {
			out = append(out, kind)
		}
	}
	return out
})

// Kinds returns the descriptions of all kinds of source, sorted by name. The descriptions are
// shared, and must not be changed.
func Kinds() []*agentlessv1.Kind { return loadKinds() }

// KindOf returns the description of the named kind, or nil.
func KindOf(name string) *agentlessv1.Kind {
	if i := slices.IndexFunc(loadKinds(), func(k *agentlessv1.Kind) bool { return k.GetName() == name }); i >= 0 {
		return loadKinds()[i]
	}
	return nil
}

// OptionOf returns the named option of kind k, or nil.
func OptionOf(k *agentlessv1.Kind, name string) *agentlessv1.Option {
	if i := slices.IndexFunc(k.GetOptions(), func(o *agentlessv1.Option) bool { return o.GetName() == name }); i >= 0 {
		return k.GetOptions()[i]
	}
	return nil
}

// OptionValue returns the value that s sets for the named option, or else the option's default.
func OptionValue(k *agentlessv1.Kind, s *agentlessv1.Source, name string) string {
	return cmp.Or(s.GetOptions()[name], OptionOf(k, name).GetDefault())
}
