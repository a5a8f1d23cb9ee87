package inventory

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"warren/internal/safetext"
)

const (
	maxText     = 256 // bytes
	maxList     = 1000
	maxPackages = 15000
)

// tidy makes a reading fit to send and to keep. The error tells of a list that
// was cut.
func (r *reading) tidy() error {
	for i := range r.Gauges {
		r.Gauges[i].Thing = tidyText(r.Gauges[i].Thing)
	}
	for i, f := range r.facts {
		r.facts[i].values = make(map[string]string, len(f.values))
		for subject, value := range f.values {
			r.facts[i].values[tidyText(subject)] = tidyText(value)
		}
	}
	if r.packages != nil {
		return tidyMessage(r.packages.ProtoReflect(), maxPackages)
	}
	return tidyMessage(r.Part.ProtoReflect(), maxList)
}

func tidyMessage(m protoreflect.Message, limit int) (err error) {
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.IsList():
			list := v.List()
			if list.Len() > limit {
				err = lacking("only the first %d %s are listed", limit, field.Name())
				list.Truncate(limit)
			}
			for i := 0; field.Message() != nil && i < list.Len(); i++ {
				err = cmp.Or(err, tidyMessage(list.Get(i).Message(), limit))
			}
		case field.Message() != nil:
			err = cmp.Or(err, tidyMessage(v.Message(), limit))
		case field.Kind() == protoreflect.StringKind:
			m.Set(field, protoreflect.ValueOfString(tidyText(v.String())))
		}
		return true
	})
	return err
}

// tidyText gives one short line of valid UTF-8, without which a message cannot be
// encoded. It is a copy, so that it keeps no file's contents alive.
func tidyText(s string) string {
	return strings.Clone(strings.TrimSpace(safetext.Cut(safetext.WithoutControls(s), maxText)))
}
