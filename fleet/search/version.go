package search

import (
	"fmt"
	"reflect"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"warren/fleet/internal/debver"
)

// version is the result of the CEL function version(): text that is ordered as deb-version(7)
// specifies.
type version string

// versionFunction declares the CEL function version().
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
		return types.Int(debver.Compare(string(v), string(o)))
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

// versionType is the CEL type of a version. It implements ref.Type.
type versionType struct{}

func (versionType) HasTrait(trait int) bool { return trait == traits.ComparerType }

func (versionType) TypeName() string { return "version" }
