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
	// maxBody bounds an entry, in bytes.
	maxBody = 2 << 20
	// maxValues bounds the fields and list entries in it. Two bytes on the wire can
	// be a hundred in memory.
	maxValues = 100_000
	// maxText is where a string is cut, in bytes.
	maxText = 256
	// maxTime is the end of the year 9999, after which RFC 3339 has no dates.
	maxTime = 253402300799000
)

var errMalformed = errors.New("it is malformed")

func decodeInventory(lane fleet.Lane, body []byte) (*fleetv1.Inventory, error) {
	inv := &fleetv1.Inventory{}
	list := &fleetv1.PackageList{}
	var into proto.Message = inv
	if lane == fleet.Packages {
		into = list
	}
	if err := decode(body, into); err != nil {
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

// decode reads what a device sent, within the bounds.
func decode(body []byte, into proto.Message) error {
	if len(body) > maxBody {
		return fmt.Errorf("it has %d bytes, but may have at most %d", len(body), maxBody)
	}
	if n := wire.CountValues(body, into.ProtoReflect().Descriptor()); n > maxValues {
		return fmt.Errorf("it has %d values, but may have at most %d", n, maxValues)
	}
	if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, into) != nil {
		return errMalformed
	}
	sanitise(into.ProtoReflect())
	return nil
}

// sanitise makes text short and free of control characters, and numbers fit for
// expressions. In these schemas only times are signed.
func sanitise(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Kind() == protoreflect.DoubleKind && math.IsNaN(v.Float()):
			m.Clear(f)
		case f.IsMap():
			sanitiseMap(v.Map())
		default:
			m.Set(f, sanitised(v))
		}
		return true
	})
}

// sanitiseMap takes a map whose keys are text. Ranges are no ratios, and only have to be finite.
func sanitiseMap(m protoreflect.Map) {
	for _, text := range (sortedMap{m}).keys() { // of two keys that become one, all controllers keep the same
		key := protoreflect.ValueOfString(text).MapKey()
		clean := protoreflect.ValueOfString(Text(text)).MapKey()
		v := m.Get(key)
		m.Clear(key)
		var usual *fleetv1.UsualRange
		if inner, ok := v.Interface().(protoreflect.Message); ok {
			usual, _ = inner.Interface().(*fleetv1.UsualRange)
		}
		if usual == nil {
			m.Set(clean, sanitised(v))
		} else if finite(usual.GetLow()) && finite(usual.GetHigh()) {
			m.Set(clean, v)
		}
	}
}

func finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

func sanitised(v protoreflect.Value) protoreflect.Value {
	switch x := v.Interface().(type) {
	case protoreflect.Message:
		sanitise(x)
	case protoreflect.List:
		for i := range x.Len() {
			x.Set(i, sanitised(x.Get(i)))
		}
	case string:
		return protoreflect.ValueOfString(Text(x))
	case uint64:
		return protoreflect.ValueOfUint64(min(x, math.MaxInt64))
	case float64: // only ratios
		return protoreflect.ValueOfFloat64(ratio(x))
	case int64:
		return protoreflect.ValueOfInt64(min(max(x, 0), maxTime))
	}
	return v
}

// Text makes what a device says short and free of control characters.
func Text(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, safetext.Shorten(s, maxText))
}

// permitted is what may be kept of an inventory, which may be nil. The signed record
// says whether a machine is private, not the machine.
func permitted(inv *fleetv1.Inventory, private bool) *fleetv1.Inventory {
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
