package search

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// version is what version() gives: text that compares as deb-version(7) says.
type version string

func versionFunction() cel.EnvOption {
	return cel.Function("version", cel.Overload("version_string", []*cel.Type{cel.StringType}, cel.DynType,
		cel.UnaryBinding(func(v ref.Val) ref.Val {
			text, _ := v.(types.String)
			return version(text)
		})))
}

// Compare implements traits.Comparer.
func (v version) Compare(other ref.Val) ref.Val {
	switch o := other.(type) {
	case version:
		return types.Int(compareVersions(string(v), string(o)))
	case types.String:
		return v.Compare(version(o))
	}
	return types.NewErr(`a version compares only with another, such as version("12.5")`)
}

// Equal implements ref.Val.
func (v version) Equal(other ref.Val) ref.Val { return types.Bool(v.Compare(other) == types.IntZero) }

// ConvertToNative implements ref.Val.
func (version) ConvertToNative(t reflect.Type) (any, error) {
	return nil, fmt.Errorf("a version is no %s", t)
}

// ConvertToType implements ref.Val.
func (version) ConvertToType(t ref.Type) ref.Val {
	return types.NewErr("a version is no %s", t.TypeName())
}

// Type implements ref.Val.
func (version) Type() ref.Type { return versionType{} }

// Value implements ref.Val.
func (v version) Value() any { return string(v) }

type versionType struct{}

func (versionType) HasTrait(trait int) bool { return trait == traits.ComparerType }

func (versionType) TypeName() string { return "version" }

// compareVersions orders [EPOCH:]UPSTREAM[-REVISION]. It takes any text.
func compareVersions(a, b string) int {
	x, y := splitVersion(a), splitVersion(b)
	return slices.CompareFunc(x[:], y[:], comparePart)
}

func splitVersion(v string) (parts [3]string) {
	if len(v) > 1 && v[0] == 'v' && isDigit(v[1]) {
		v = v[1:]
	}
	if epoch, rest := cutNumber(v); strings.HasPrefix(rest, ":") {
		parts[0], v = epoch, rest[1:]
	}
	if i := strings.LastIndexByte(v, '-'); i >= 0 {
		v, parts[2] = v[:i], v[i+1:]
	}
	parts[1] = v
	return parts
}

// comparePart compares runs of digits as numbers, and what is between them by rank.
func comparePart(a, b string) int {
	for a != "" || b != "" {
		x, y := rank(a), rank(b)
		if x != y {
			return cmp.Compare(x, y)
		}
		if x != 0 {
			a, b = a[1:], b[1:]
			continue
		}
		var m, n string
		m, a = cutNumber(a)
		n, b = cutNumber(b)
		if order := cmp.Or(cmp.Compare(len(m), len(n)), strings.Compare(m, n)); order != 0 {
			return order
		}
	}
	return 0
}

// rank orders the start of s: a tilde, then the end or a digit, letters, all else.
func rank(s string) int {
	switch {
	case s == "" || isDigit(s[0]):
		return 0
	case s[0] == '~':
		return -1
	case 'a' <= s[0] && s[0] <= 'z', 'A' <= s[0] && s[0] <= 'Z':
		return int(s[0])
	}
	return int(s[0]) + 256
}

// cutNumber takes the digits off the start of s, and drops their leading zeros.
func cutNumber(s string) (number, rest string) {
	end := 0
	for end < len(s) && isDigit(s[end]) {
		end++
	}
	return strings.TrimLeft(s[:end], "0"), s[end:]
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
