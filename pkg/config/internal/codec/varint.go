package codec

import "encoding/binary"

// Reader reads unsigned varints and length-prefixed byte strings.
type Reader struct {
	// Rest is the unread input.
	Rest []byte
	// Malformed is set after a read of truncated or invalid input.
	Malformed bool
}

// Uvarint reads an unsigned varint. On bad input it returns 0 and sets Malformed.
func (r *Reader) Uvarint() uint64 {
	if len(r.Rest) > 0 && r.Rest[0] < 0x80 { // Fast path: most numbers take one byte.
		n := r.Rest[0]
		r.Rest = r.Rest[1:]
		return uint64(n)
	}
	n, length := binary.Uvarint(r.Rest)
	if length <= 0 {
		r.Rest, r.Malformed = nil, true
		return 0
	}
	r.Rest = r.Rest[length:]
	return n
}

// Bytes reads a length and that many bytes, without copying them. On bad input it sets Malformed.
func (r *Reader) Bytes() []byte {
	length := r.Uvarint()
	if length > uint64(len(r.Rest)) {
		r.Rest, r.Malformed = nil, true
		return nil
	}
	b := r.Rest[:length]
	r.Rest = r.Rest[length:]
	return b
}

// AppendText appends a text with its length in front.
func AppendText(out []byte, text string) []byte {
	return append(binary.AppendUvarint(out, uint64(len(text))), text...)
}

// AppendUvarints appends each number as an unsigned varint.
func AppendUvarints(out []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		out = binary.AppendUvarint(out, n)
	}
	return out
}

// AppendList appends the length of list, and then each element.
func AppendList[T any](out []byte, list []T, element func([]byte, T) []byte) []byte {
	out = binary.AppendUvarint(out, uint64(len(list)))
	for _, e := range list {
		out = element(out, e)
	}
	return out
}

// AppendTexts appends a list of strings.
func AppendTexts[S ~string](out []byte, names []S) []byte {
	return AppendList(out, names, func(out []byte, name S) []byte { return AppendText(out, string(name)) })
}
