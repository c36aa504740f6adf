//! The messages that consensus members write to the log (`log.proto`) and send to each other (`link.proto`).
//!
//! `scripts/generate_wire` generates `tinysns.v1.rs` from the schema, with one difference: `Entry::commands`, which
//! only release 0.1.0 wrote, has the encoded commands as bytes. The encoding is the same.

#[rustfmt::skip]
#[path = "tinysns.v1.rs"]
mod generated;

pub use generated::*;

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use prost::Message;

    use super::*;

    /// Session 7 (fixed64), number 1, login of "ada", as release 0.1.0 wrote it.
    const COMMAND: &[u8] = b"\x09\x07\0\0\0\0\0\0\0\x10\x01\x1a\x05\x0a\x03ada";

    #[test]
    fn entries_of_the_first_release_pass_unread() {
        let mut old = vec![0x0a, COMMAND.len() as u8];
        old.extend_from_slice(COMMAND);
        old.extend_from_slice(&[0x10, 42]);
        let entry = Entry::decode(&old[..]).expect("it is an Entry");
        assert_eq!((entry.time_unix_ns, entry.items.len()), (42, 0));
        assert_eq!(entry.commands, [Bytes::from_static(COMMAND)]);
        assert_eq!(entry.encode_to_vec(), old);
    }

    #[test]
    fn what_is_in_a_command_does_not_matter_here() {
        let garbled = [0x0a, 2, 0xff, 0xff, 0x1a, 4, 0x08, 3, 0x10, 9];
        let entry = Entry::decode(&garbled[..]).expect("commands are not looked into");
        assert_eq!((entry.items[0].origin, entry.items[0].ticket), (3, 9));
    }
}
