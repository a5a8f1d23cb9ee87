package inventory

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"warren/internal/safetext"
)

const (
	maxTextBytes  = 256
	maxListLength = 1000
	maxPackages   = 15000
)

// sanitise cleans and shortens a reading's texts and lists in place, so that the reading can be
// sent and saved. It returns an error only to say that a list was cut.
func (r *reading) sanitise() error {
	for i := range r.Gauges {
		r.Gauges[i].Subject = sanitiseText(r.Gauges[i].Subject)
	}
	for i, f := range r.facts {
		r.facts[i].values = make(map[string]string, len(f.values))
		for subject, value := range f.values {
			r.facts[i].values[sanitiseText(subject)] = sanitiseText(value)
		}
	}

	if r.packages != nil {
		return sanitiseMessage(r.packages.ProtoReflect(), maxPackages)
	}
	return sanitiseMessage(r.Part.ProtoReflect(), maxListLength)
}

// sanitiseMessage recursively cleans the string fields of m, and cuts its lists to maxLength.
func sanitiseMessage(m protoreflect.Message, maxLength int) (err error) {
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.IsList():
			list := v.List()
			if list.Len() > maxLength {
				err = unsupportedErrorf("only the first %d %s are listed", maxLength, field.Name())
				list.Truncate(maxLength)
			}
			for i := 0; field.Message() != nil && i < list.Len(); i++ {
				err = cmp.Or(err, sanitiseMessage(list.Get(i).Message(), maxLength))
			}
		case field.Message() != nil:
			err = cmp.Or(err, sanitiseMessage(v.Message(), maxLength))
		case field.Kind() == protoreflect.StringKind:
			m.Set(field, protoreflect.ValueOfString(sanitiseText(v.String())))
		}
		return true
	})
	return err
}

// sanitiseText returns s as one short line of valid UTF-8. A protobuf message with invalid UTF-8
// could not be encoded. The result is a copy, so that it does not keep a whole file's contents in
// memory.
func sanitiseText(s string) string {
	return strings.Clone(strings.TrimSpace(safetext.Cut(safetext.WithoutControls(s), maxTextBytes)))
}
