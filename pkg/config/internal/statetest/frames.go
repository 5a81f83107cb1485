package statetest

import "encoding/binary"

// Magic starts every snapshot.
const Magic = "cnclave\x07"

// Payloads returns the payloads of a snapshot's frames.
func Payloads(snapshot []byte) (all [][]byte) {
	for rest := snapshot[len(Magic):]; len(rest) > 0; {
		length := binary.BigEndian.Uint32(rest)
		all, rest = append(all, rest[8:8+length]), rest[8+length:]
	}
	return all
}

// KindsOf returns the kinds of frames, as one letter for each.
func KindsOf(payloads [][]byte) (kinds string) {
	for _, p := range payloads {
		kinds += string(p[:1])
	}
	return kinds
}
