package ibus

import "github.com/godbus/dbus/v5"

// IBus sends each of its objects as a structure that begins with the name of its class and a
// dictionary of attachments. The fields are in the order in which libibus reads them.

func describeComponent(engineName string) dbus.Variant {
	const title = "warren's remote keyboard"
	engine := dbus.MakeVariant(struct {
		Class                                                                string
		Attachments                                                          map[string]dbus.Variant
		Name, LongName, Description, Language, License, Author, Icon, Layout string
		Rank                                                                 uint32
		Hotkeys, Symbol, Setup                                               string
	}{Class: "IBusEngineDesc", Name: engineName, LongName: title, Layout: "default"})

	return dbus.MakeVariant(struct {
		Class                                                                   string
		Attachments                                                             map[string]dbus.Variant
		Name, Description, Version, License, Author, Homepage, Exec, TextDomain string
		ObservedPaths, Engines                                                  []dbus.Variant
	}{Class: "IBusComponent", Name: engineName, Description: title, Engines: []dbus.Variant{engine}})
}

func describeText(text string) dbus.Variant {
	noAttributes := dbus.MakeVariant(struct {
		Class       string
		Attachments map[string]dbus.Variant
		Attributes  []dbus.Variant
	}{Class: "IBusAttrList"})

	return dbus.MakeVariant(struct {
		Class       string
		Attachments map[string]dbus.Variant
		Text        string
		Attributes  dbus.Variant
	}{Class: "IBusText", Text: text, Attributes: noAttributes})
}
