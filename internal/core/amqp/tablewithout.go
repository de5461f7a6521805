package amqp

// AppendTableWithout appends the entries of a raw table, byte for byte, but for those with the given key. raw
// has no length in front, and has been scanned.
func AppendTableWithout(dst, raw []byte, key string) []byte {
	left := MaxTableValues
	for len(raw) > 0 {
		n := 1 + int(raw[0])
		used, err := scanValue(raw[n:], 1, &left)
		if err != nil {
			return append(dst, raw...)
		}
		if string(raw[1:n]) != key {
			dst = append(dst, raw[:n+used]...)
		}
		raw = raw[n+used:]
	}
	return dst
}
