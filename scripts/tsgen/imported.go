package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	// These packages put their descriptors into protobuf's registry.
	_ "warren/api/warren/agentless/v1"
	_ "warren/api/warren/browser/v1"
	_ "warren/api/warren/continuity/v1"
	_ "warren/api/warren/crisis/v1"
	_ "warren/api/warren/customer/v1"
	_ "warren/api/warren/desk/v1"
	_ "warren/api/warren/fleet/v1"
	_ "warren/api/warren/gateway/v1"
	_ "warren/api/warren/job/v1"
	_ "warren/api/warren/recording/v1"
	_ "warren/api/warren/register/v1"
	_ "warren/api/warren/snapshot/v1"
	_ "warren/api/warren/v1"
)

// imported lists the schemas that the TypeScript files in src import.
func imported(src fs.FS) ([]protoreflect.FileDescriptor, error) {
	imports := regexp.MustCompile(`from "[./]+/gen/(\w+)_pb"`)
	var all []protoreflect.FileDescriptor
	err := fs.WalkDir(src, ".", func(name string, _ fs.DirEntry, err error) error {
		if ext := path.Ext(name); err != nil || ext != ".ts" && ext != ".tsx" {
			return err
		}
		text, err := fs.ReadFile(src, name)
		if err != nil {
			return err
		}
		for _, match := range imports.FindAllSubmatch(text, -1) {
			schema, err := schemaNamed(string(match[1]) + ".proto")
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			all = append(all, schema)
		}
		return nil
	})
	return all, err
}

// schemaNamed finds a schema by its file name. Where packages share the name, the
// pages mean the schema that has a service.
func schemaNamed(file string) (protoreflect.FileDescriptor, error) {
	var found []protoreflect.FileDescriptor
	for schema := range protoregistry.GlobalFiles.RangeFiles {
		if strings.HasPrefix(schema.Path(), "warren/") && path.Base(schema.Path()) == file {
			found = append(found, schema)
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("there is no schema %s; run make generate, and import a new Go package of schemas in scripts/tsgen", file)
	}
	if len(found) > 1 {
		found = slices.DeleteFunc(found, func(s protoreflect.FileDescriptor) bool { return s.Services().Len() == 0 })
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("several schemas are called %s; rename the new one", file)
	}
	return found[0], nil
}
