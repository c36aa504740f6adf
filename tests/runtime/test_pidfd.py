"""Descriptors of processes work with every Python."""

import os
import select
import signal
import subprocess

import pytest

from tinysns.runtime.pidfd import open_process, send_signal


@pytest.mark.parametrize("like_conda", [False, True])
def test_a_descriptor_signals_its_process_and_reports_the_end(
    like_conda: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if like_conda:
        monkeypatch.delattr(os, "pidfd_open", raising=False)
        monkeypatch.delattr(signal, "pidfd_send_signal", raising=False)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        descriptor = open_process(process.pid)
        assert not os.get_inheritable(descriptor)
        assert not select.select([descriptor], [], [], 0)[0]
        send_signal(descriptor, signal.SIGTERM)
        assert select.select([descriptor], [], [], 60)[0]
    assert process.returncode == -signal.SIGTERM
    with pytest.raises(ProcessLookupError):
        send_signal(descriptor, signal.SIGTERM)
    with pytest.raises(ProcessLookupError):
        open_process(process.pid)
    os.close(descriptor)
