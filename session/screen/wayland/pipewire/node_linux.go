package pipewire

import (
	"image"
	"slices"
	"strconv"
)

// A Wayland compositor streams its screen from a node of PipeWire's media graph. To receive it,
// this client creates a node of its own with one input port, by the requests in this file. Their
// values are PODs, PipeWire's self-describing binary encoding.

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
	properties := encodeDictionary(
		"node.name", "warren", "node.target", strconv.FormatUint(uint64(target), 10),
		"node.autoconnect", "true", "node.dont-reconnect", "true", "node.dont-fallback", "true",
		"media.class", "Stream/Input/Video", "media.type", "Video", "media.category", "Capture", "media.role", "Screen",
	)

	// Greet the server, and create the node.
	s.send(coreObject, coreHello, encodeInt(coreVersion))
	s.send(clientObject, clientUpdateProperties, encodePOD(podStruct, encodeDictionary("application.name", "warren")))
	s.send(coreObject, coreCreateObject,
		encodeString("client-node"), encodeString("PipeWire:Interface:ClientNode"), encodeInt(nodeVersion), encodePOD(podStruct, properties), encodeInt(nodeObject))

	// Describe the node and its port, and activate it.
	const (
		inputPorts  = 1
		outputPorts = 0
		noFlags     = 0
		noParams    = 0
	)
	info := encodePOD(podStruct, encodeInt(inputPorts), encodeInt(outputPorts), encodeLong(changedPorts|changedProperties), encodeLong(noFlags), properties, encodeInt(noParams))
	s.send(nodeObject, nodeUpdate, encodeInt(updateInfo), encodeInt(noParams), info)
	s.describePort(nil) // no format has been chosen yet
	s.send(nodeObject, nodeSetActive, encodePOD(podBool, packUint32s(1)))
}

// describePort says what the port accepts. format holds the properties of the format that the
// server has chosen, or is nil. With a format, the port also asks for buffers.
func (s *stream) describePort(format []byte) {
	const (
		smallestCursor = cursorSize
		usualCursor    = 64 << 10
		largestCursor  = 4 << 20
	)

	// Besides the pixel formats, ask for the area that names each cycle's buffer, and for metadata
	// with a frame's timestamp and the cursor.
	params := [][]byte{
		acceptedFormats(s.size),
		encodeObject(objectIO, paramIO, encodeProperty(keyType, encodeID(ioBuffers)), encodeProperty(keySize, encodeInt(ioSize))),
		encodeObject(objectMeta, paramMeta, encodeProperty(keyType, encodeID(metaHeader)), encodeProperty(keySize, encodeInt(headerSize))),
		encodeObject(objectMeta, paramMeta, encodeProperty(keyType, encodeID(metaCursor)),
			encodeProperty(keySize, encodeChoice(choiceRange, podInt, usualCursor, smallestCursor, largestCursor))),
	}

	s.serial ^= paramSerial
	formatFlags := s.serial | paramWrite
	bufferFlags := s.serial
	if format != nil {
		const (
			usualBuffers = 4
			minBuffers   = 2
			maxBuffers   = 8
		)
		params = append(params, encodeObject(objectFormat, paramFormat, format), encodeObject(objectBuffers, paramBuffers,
			encodeProperty(keyBufferCount, encodeChoice(choiceRange, podInt, usualBuffers, minBuffers, maxBuffers)),
			encodeProperty(keyDataType, encodeChoice(choiceFlags, podInt, 1<<dataMemFD))))
		formatFlags |= paramRead
		bufferFlags |= paramRead
	}

	// Say which parameters the server may read or write.
	access := [][]byte{
		append(encodeID(paramEnumFormat), encodeInt(paramRead)...),
		append(encodeID(paramMeta), encodeInt(paramRead)...),
		append(encodeID(paramIO), encodeInt(paramRead)...),
		append(encodeID(paramFormat), encodeInt(formatFlags)...),
		append(encodeID(paramBuffers), encodeInt(bufferFlags)...),
	}

	const (
		input   = 0
		port    = 0
		noFlags = 0
	)
	noRate := append(encodeInt(0), encodeInt(1)...) // the fraction 0/1
	info := encodePOD(podStruct, encodeLong(changedPortInfo), encodeLong(noFlags), noRate, encodeDictionary("port.name", "input"), encodeList(access))
	s.send(nodeObject, nodePortUpdate, encodeInt(input), encodeInt(port), encodeInt(updateParams|updateInfo), encodeList(params), info)
}

func acceptedFormats(size image.Point) []byte {
	return encodeObject(objectFormat, paramEnumFormat,
		encodeProperty(keyMediaType, encodeID(mediaVideo)),
		encodeProperty(keyMediaSubtype, encodeID(subtypeRaw)),
		encodeProperty(keyVideoFormat, encodeChoice(choiceEnum, podID, formatBGRx, formatBGRx, formatBGRA)),
		encodeProperty(keyVideoSize, encodePOD(podRectangle, packUint32s(uint32(size.X), uint32(size.Y)))))
}

// encodeList encodes a list as its length and its entries.
func encodeList(entries [][]byte) []byte {
	return append(encodeInt(uint32(len(entries))), slices.Concat(entries...)...)
}
