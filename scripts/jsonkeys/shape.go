package main

import (
	"cmp"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// shape describes a JSON value. It is a scalar, a list with an element, or an object with keys.
type shape struct {
	scalar   string
	element  *shape
	keys     []key
	nullable bool
}

// key is one key of an object. It has no name where the data gives the keys, as in a map.
type key struct {
	name     string
	optional bool
	// meaning continues a sentence that begins with the key.
	meaning string
	value   shape
}

// shapeReader finds what encoding/json makes of the values of a package.
type shapeReader struct {
	info *types.Info
	// comments are those of the fields, by the position of the field's name.
	comments map[token.Pos]string
}

func newShapeReader(p *packages.Package) shapeReader {
	comments := map[token.Pos]string{}
	for _, file := range p.Syntax {
		for node := range ast.Preorder(file) {
			if field, ok := node.(*ast.Field); ok && len(field.Names) > 0 {
				comments[field.Names[0].Pos()] = joinLines(field.Doc.Text() + field.Comment.Text())
			}
		}
	}
	return shapeReader{p.TypesInfo, comments}
}

// ofValue is ofType, except that it takes the keys of a map literal from the source.
func (r shapeReader) ofValue(value ast.Expr) shape {
	literal, isLiteral := value.(*ast.CompositeLit)
	if _, isMap := r.info.TypeOf(value).(*types.Map); !isLiteral || !isMap {
		return r.ofType(r.info.TypeOf(value))
	}

	var object shape
	for _, element := range literal.Elts {
		pair := element.(*ast.KeyValueExpr)
		k := key{value: r.ofValue(pair.Value)}
		if name := r.info.Types[pair.Key].Value; name != nil {
			k.name = constant.StringVal(name)
		}
		object.keys = append(object.keys, k)
	}
	return object
}

func (r shapeReader) ofType(t types.Type) shape {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		target := r.ofType(pointer.Elem())
		target.nullable = true
		return target
	}
	switch {
	case hasMethod(t, "MarshalText"): // first, since time.Time has both methods
		return shape{scalar: "string"}
	case hasMethod(t, "MarshalJSON"):
		return shape{scalar: "any"}
	}

	switch t := t.Underlying().(type) {
	case *types.Basic:
		return shape{scalar: scalarName(t)}
	case *types.Slice:
		if types.Identical(t.Elem(), types.Typ[types.Byte]) {
			return shape{scalar: "base64"}
		}
		return shape{element: new(r.ofType(t.Elem()))}
	case *types.Map:
		return shape{keys: []key{{value: r.ofType(t.Elem())}}}
	case *types.Struct:
		return shape{keys: r.keysOf(t)}
	}
	return shape{scalar: "any"}
}

func hasMethod(t types.Type, name string) bool {
	return types.NewMethodSet(t).Lookup(nil, name) != nil
}

func scalarName(t *types.Basic) string {
	switch {
	case t.Info()&types.IsBoolean != 0:
		return "boolean"
	case t.Info()&types.IsNumeric != 0:
		return "number"
	}
	return "string"
}

// keysOf returns the keys of a struct. Those of an embedded struct count as its own, unless it has
// a field with the same key.
func (r shapeReader) keysOf(t *types.Struct) []key {
	var keys []key
	for i := range t.NumFields() {
		field := t.Field(i)
		name, options, _ := strings.Cut(reflect.StructTag(t.Tag(i)).Get("json"), ",")
		if name == "-" || !field.Exported() && !field.Embedded() {
			continue
		}

		value := r.ofType(field.Type())
		if field.Embedded() && name == "" {
			for _, inherited := range value.keys {
				inherited.optional = inherited.optional || value.nullable
				if !slices.ContainsFunc(keys, inherited.hasSameName) {
					keys = append(keys, inherited)
				}
			}
			continue
		}

		own := key{name: cmp.Or(name, field.Name()), optional: strings.Contains(options, "omit"), meaning: r.meaningOf(field), value: value}
		own.value.nullable = value.nullable && !own.optional
		keys = append(slices.DeleteFunc(keys, own.hasSameName), own)
	}
	return keys
}

func (k key) hasSameName(other key) bool { return k.name == other.name }

func (r shapeReader) meaningOf(field *types.Var) string {
	comment := r.comments[field.Pos()]
	if rest, ok := strings.CutPrefix(comment, field.Name()); comment == "" || ok && strings.IndexAny(rest, " ,") == 0 {
		return rest
	}
	return ": " + comment
}
