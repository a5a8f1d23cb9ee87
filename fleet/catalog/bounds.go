package catalog

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/internal/wire"
	"warren/internal/safetext"
)

const (
	// maxBody is the largest size of an entry, in bytes.
	maxBody = 2 << 20
	// maxValues is the largest number of fields and list elements in an entry. It is needed besides
	// maxBody, because two bytes on the wire can take a hundred in memory.
	maxValues = 100_000
	// maxText is the length in bytes at which a string is cut.
	maxText = 256
	// maxTime is the end of the year 9999 in Unix milliseconds. RFC 3339 cannot express later
	// dates.
	maxTime = 253402300799000
)

var errMalformed = errors.New("it is malformed")

// decodeInventory decodes a member's entry of the lane fleet.Inventory or fleet.Packages. A package
// list is returned as an inventory that has only the fields about packages.
func decodeInventory(lane fleet.Lane, body []byte) (*fleetv1.Inventory, error) {
	inv := &fleetv1.Inventory{}
	list := &fleetv1.PackageList{}
	var into proto.Message = inv
	if lane == fleet.Packages {
		into = list
	}
	if err := decodeEntry(body, into); err != nil {
		return nil, err
	}

	inv.Packages = list.GetPackages()
	inv.HasPackageSources = list.GetHasSources()
	inv.RunningKernel = list.GetKernel()
	inv.SandboxedApps = list.GetSandboxedApps()

	// Only pollers report these fields.
	inv.Origin = nil
	inv.Area = ""
	inv.Sensor = nil
	inv.Vm = nil
	return inv, nil
}

// decodeEntry checks a device's entry against the limits, decodes it and sanitises the result.
func decodeEntry(body []byte, into proto.Message) error {
	if len(body) > maxBody {
		return fmt.Errorf("it has %d bytes, but may have at most %d", len(body), maxBody)
	}
	if n := wire.CountValues(body, into.ProtoReflect().Descriptor()); n > maxValues {
		return fmt.Errorf("it has %d values, but may have at most %d", n, maxValues)
	}

	if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, into) != nil {
		return errMalformed
	}
	sanitiseMessage(into.ProtoReflect())
	return nil
}

// sanitiseMessage cleans all fields of m in place. It shortens strings, removes control characters,
// and clamps numbers to the ranges that search expressions can handle.
func sanitiseMessage(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Kind() == protoreflect.DoubleKind && math.IsNaN(v.Float()):
			m.Clear(f)
		case f.IsMap():
			sanitiseMap(v.Map())
		default:
			m.Set(f, sanitiseValue(v))
		}
		return true
	})
}

// sanitiseMap cleans the string keys and the values of a map in place. The bounds of a UsualRange
// are not ratios, so they are not clamped, but a range that is not finite is dropped.
func sanitiseMap(m protoreflect.Map) {
	// The keys are sorted so that all controllers keep the same entry if two keys become equal.
	for _, text := range (sortedMap{m}).sortedKeys() {
		key := protoreflect.ValueOfString(text).MapKey()
		cleanKey := protoreflect.ValueOfString(SanitiseText(text)).MapKey()
		v := m.Get(key)
		m.Clear(key)

		var usual *fleetv1.UsualRange
		if inner, ok := v.Interface().(protoreflect.Message); ok {
			usual, _ = inner.Interface().(*fleetv1.UsualRange)
		}
		if usual == nil {
			m.Set(cleanKey, sanitiseValue(v))
		} else if isFinite(usual.GetLow()) && isFinite(usual.GetHigh()) {
			m.Set(cleanKey, v)
		}
	}
}

func isFinite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// sanitiseValue returns v within the limits, and changes messages and lists in place. In these
// schemas every float64 is a ratio, and every int64 is a time.
func sanitiseValue(v protoreflect.Value) protoreflect.Value {
	switch x := v.Interface().(type) {
	case protoreflect.Message:
		sanitiseMessage(x)
	case protoreflect.List:
		for i := range x.Len() {
			x.Set(i, sanitiseValue(x.Get(i)))
		}
	case string:
		return protoreflect.ValueOfString(SanitiseText(x))
	case uint64:
		return protoreflect.ValueOfUint64(min(x, math.MaxInt64))
	case float64:
		return protoreflect.ValueOfFloat64(clampRatio(x))
	case int64:
		return protoreflect.ValueOfInt64(min(max(x, 0), maxTime))
	}
	return v
}

// SanitiseText shortens a string from a device, and replaces by spaces its control characters
// and those that change the direction of writing. Unlike safetext.Typeset it keeps joiners, which
// are part of stored names.
func SanitiseText(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, safetext.Shorten(s, maxText))
}

// restrictToShared returns the part of an inventory that may be stored. That is everything for a
// managed machine, and only a few fields for a private machine whose owner shares them. inv may be
// nil. private must come from the signed record, not from the machine's own report.
func restrictToShared(inv *fleetv1.Inventory, private bool) *fleetv1.Inventory {
	switch {
	case inv == nil:
		return nil
	case !private:
		inv.Sharing = fleetv1.Sharing_SHARING_UNSPECIFIED
		return inv
	case inv.GetSharing() != fleetv1.Sharing_SHARING_ON:
		return &fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_OFF}
	}

	os := inv.GetOs()
	return &fleetv1.Inventory{
		Sharing: fleetv1.Sharing_SHARING_ON, AgentVersion: inv.GetAgentVersion(), DiskEncrypted: inv.DiskEncrypted, ScreenLock: inv.ScreenLock,
		Os: &fleetv1.OperatingSystem{Name: os.GetName(), Version: os.GetVersion(), PrettyName: os.GetPrettyName(), Kernel: os.GetKernel()},
	}
}
