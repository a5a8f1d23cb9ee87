package pipewire

import (
	"image"
	"slices"
	"strconv"
)

// This file has the requests that describe the client node and its port.

// The objects of a connection, and their methods.
const (
	coreObject   = 0
	clientObject = 1
	nodeObject   = 2

	coreHello              = 1
	corePong               = 3
	coreCreateObject       = 6
	clientUpdateProperties = 2
	nodeUpdate             = 2
	nodePortUpdate         = 3
	nodeSetActive          = 4

	coreVersion = 3
	nodeVersion = 4
)

// Parameters of a port, their objects, and their properties (spa/param).
const (
	paramEnumFormat = 3
	paramFormat     = 4
	paramBuffers    = 5
	paramMeta       = 6
	paramIO         = 7

	objectFormat  = 0x40003
	objectBuffers = 0x40004
	objectMeta    = 0x40005
	objectIO      = 0x40006

	keyMediaType    = 1
	keyMediaSubtype = 2
	keyVideoFormat  = 0x20001
	keyVideoSize    = 0x20003
	keyBufferCount  = 1
	keyDataType     = 6
	keyType         = 1 // of metadata, or of an I/O area
	keySize         = 2

	mediaVideo = 2
	subtypeRaw = 1
	formatBGRx = 8
	formatRGBA = 11
	formatBGRA = 12
	dataMemFD  = 2
	metaHeader = 1
	metaCursor = 5
	ioBuffers  = 1
)

// Flags of updates and of parameters.
const (
	updateParams = 1
	updateInfo   = 2

	changedPorts      = 1 // with the node's flags
	changedProperties = 2
	changedPortInfo   = 15 // flags, rate, properties and parameters

	paramSerial = 1 // flipped to have the server read a parameter again
	paramRead   = 2
	paramWrite  = 4
)

// createNode asks for a node that the session manager links to target, and to nothing else.
func (s *stream) createNode(target uint32) {
	properties := dictionary(
		"node.name", "warren", "node.target", strconv.FormatUint(uint64(target), 10),
		"node.autoconnect", "true", "node.dont-reconnect", "true", "node.dont-fallback", "true",
		"media.class", "Stream/Input/Video", "media.type", "Video", "media.category", "Capture", "media.role", "Screen",
	)
	s.send(coreObject, coreHello, integer(coreVersion))
	s.send(clientObject, clientUpdateProperties, pod(podStruct, dictionary("application.name", "warren")))
	s.send(coreObject, coreCreateObject,
		text("client-node"), text("PipeWire:Interface:ClientNode"), integer(nodeVersion), pod(podStruct, properties), integer(nodeObject))

	const (
		inputPorts  = 1
		outputPorts = 0
		noFlags     = 0
		noParams    = 0
	)
	info := pod(podStruct, integer(inputPorts), integer(outputPorts), long(changedPorts|changedProperties), long(noFlags), properties, integer(noParams))
	s.send(nodeObject, nodeUpdate, integer(updateInfo), integer(noParams), info)
	s.describePort(nil)
	s.send(nodeObject, nodeSetActive, pod(podBool, uint32s(1)))
}

// describePort says what the port accepts. format holds the properties of the format that the
// server has chosen, or is nil. With a format, the port also asks for buffers.
func (s *stream) describePort(format []byte) {
	const (
		smallestCursor = cursorSize
		usualCursor    = 64 << 10
		largestCursor  = 4 << 20
	)
	params := [][]byte{
		acceptedFormats(s.size),
		object(objectIO, paramIO, property(keyType, id(ioBuffers)), property(keySize, integer(ioSize))),
		object(objectMeta, paramMeta, property(keyType, id(metaHeader)), property(keySize, integer(headerSize))),
		object(objectMeta, paramMeta, property(keyType, id(metaCursor)),
			property(keySize, choice(choiceRange, podInt, usualCursor, smallestCursor, largestCursor))),
	}
	s.serial ^= paramSerial
	formatFlags := s.serial | paramWrite
	bufferFlags := s.serial
	if format != nil {
		const (
			usualBuffers = 4
			leastBuffers = 2
			mostBuffers  = 8
		)
		params = append(params, object(objectFormat, paramFormat, format), object(objectBuffers, paramBuffers,
			property(keyBufferCount, choice(choiceRange, podInt, usualBuffers, leastBuffers, mostBuffers)),
			property(keyDataType, choice(choiceFlags, podInt, 1<<dataMemFD))))
		formatFlags |= paramRead
		bufferFlags |= paramRead
	}
	access := [][]byte{
		append(id(paramEnumFormat), integer(paramRead)...),
		append(id(paramMeta), integer(paramRead)...),
		append(id(paramIO), integer(paramRead)...),
		append(id(paramFormat), integer(formatFlags)...),
		append(id(paramBuffers), integer(bufferFlags)...),
	}
	const (
		input   = 0
		port    = 0
		noFlags = 0
	)
	noRate := append(integer(0), integer(1)...)
	info := pod(podStruct, long(changedPortInfo), long(noFlags), noRate, dictionary("port.name", "input"), counted(access))
	s.send(nodeObject, nodePortUpdate, integer(input), integer(port), integer(updateParams|updateInfo), counted(params), info)
}

func acceptedFormats(size image.Point) []byte {
	return object(objectFormat, paramEnumFormat,
		property(keyMediaType, id(mediaVideo)),
		property(keyMediaSubtype, id(subtypeRaw)),
		property(keyVideoFormat, choice(choiceEnum, podID, formatBGRx, formatBGRx, formatBGRA)),
		property(keyVideoSize, pod(podRectangle, uint32s(uint32(size.X), uint32(size.Y)))))
}

// counted encodes a list as its length and its entries.
func counted(entries [][]byte) []byte {
	return append(integer(uint32(len(entries))), slices.Concat(entries...)...)
}
