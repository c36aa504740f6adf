"""The codes whose advice a test in the lab follows."""

from tinysns.domain.problems import Code

COVERED: dict[Code, str] = {
    Code.ADDRESS_MISSING: "",
    Code.CERTIFICATES_UNUSABLE: "",
    Code.DATA_DAMAGED: "",
    Code.DATA_FOLDER_EMPTY: "",
    Code.DATA_OF_OTHER_MEMBER: "",
    Code.DATA_OUTDATED: "",
    Code.DISK_READ_ONLY: "",
    Code.LIBRARY_REFUSED: "",
    Code.MEMBERS_DIFFER: "",
    Code.NOT_ADDED: "",
    Code.PERMISSION_DENIED: "",
    Code.RELEASE_DAMAGED: "",
    Code.REMOVED: "",
    Code.REPLACED: "",
    Code.ROUTER_REFUSES: "",
    Code.SETTINGS_UNUSABLE: "",
    Code.START_FAILED: "",
    Code.THREAD_LIMIT: "",
    Code.UNIT_MASKED: "",
    Code.UNIT_STOPPED: "",
    Code.VOTERS_UNKNOWN: "",
}
