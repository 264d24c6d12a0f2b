/** The frame around every view: navigation, which node we look at, whether what we see is live, light or dark. */
import { useEffect, useRef, useState } from "preact/hooks";
import { NO_ANSWER } from "../api.ts";
import { draftCount, forgetDrafts } from "../keys/editing.ts";
import { live, useLive } from "../live/live.ts";
import { VIEWS, type View } from "../views.ts";
import { type Place, usePlace } from "./place.ts";
import { isDirect, mayOpenNodes } from "./way-in.ts";
import { useTheme } from "./theme.ts";
import { useSession } from "../session/session.ts";
import { SignIn } from "../session/sign-in.tsx";
import { counted } from "../parts/format.ts";
import { Button } from "../parts/button.tsx";
import { Confirm } from "../parts/dialog.tsx";

export function Shell() {
  const place = usePlace();
  const view = VIEWS.find(({ id }) => id === place.view);
  const main = useRef<HTMLElement>(null);
  const isFirst = useRef(true);
  const { status } = useLive();
  useEffect(() => {
    document.title = view === undefined || view.id === "" ? "hutch" : `${view.title} · hutch`;
    // Screen readers and the keyboard start where the new view starts.
    if (!isFirst.current) {
      main.current?.focus({ preventScroll: true });
      window.scrollTo(0, 0);
    }
    isFirst.current = false;
  }, [view]);
  return (
    <>
      <a
        class="skip"
        href="#main"
        onClick={(event) => (event.preventDefault(), main.current?.focus())}
      >
        Skip to content
      </a>
      <Header current={place.view} />
      <GoneBanner />
      <main id="main" class={`main is-${status}`} tabIndex={-1} ref={main}>
        <Page view={view} place={place} />
      </main>
    </>
  );
}

function Page({ view, place }: { readonly view: View | undefined; readonly place: Place }) {
  if (useSession().status === "signed-out") return <SignIn />;
  if (view !== undefined) return <view.Page place={place} />;
  return (
    <section class="empty">
      <h1>Page not found</h1>
      <p>
        The dashboard has no page at this address. <a href="#/">Back to the overview</a>
      </p>
    </section>
  );
}

/** The name of an unnamed cluster. */
const NAME_DEFAULT = "hutch";

function Header({ current }: { readonly current: string }) {
  const { sample } = useLive();
  const isAdmin = useSession().may("admin");
  const offered = VIEWS.filter(({ isForAdmins }) => isAdmin || !isForAdmins);
  return (
    <header class="header">
      <a class="brand" href="#/">
        <img src="/ui/icon.svg" alt="" width="22" height="22" />
        <strong>hutch</strong>
        {sample !== undefined && sample.cluster.name !== NAME_DEFAULT && (
          <span class="brand-cluster">{sample.cluster.name}</span>
        )}
        <span class="visually-hidden">overview</span>
      </a>
      <nav class="nav" aria-label="Views">
        {offered.map(({ id, title }) => (
          <a key={id} href={`#/${id}`} {...(id === current && { "aria-current": "page" as const })}>
            {title}
          </a>
        ))}
      </nav>
      <div class="header-end">
        <Pulse />
        <Holder />
        <ThemeButton />
      </div>
    </header>
  );
}

function Holder(): preact.JSX.Element | null {
  const session = useSession();
  if (session.status !== "signed-in") return null;
  const { id, roles = [] } = session.holder ?? {};
  return (
    <>
      <span class="holder" title={`Roles: ${roles.join(", ") || "not known"}`}>
        Signed in
        {id !== undefined && (
          <>
            {" "}
            as <strong>{id}</strong>
          </>
        )}
      </span>
      <SignOut />
    </>
  );
}

/** The next user must not see the drafts of this one. */
function SignOut(): preact.JSX.Element {
  const session = useSession();
  const [isAsking, setAsking] = useState(false);
  const signOut = (): void => {
    forgetDrafts();
    session.signOut();
  };
  return (
    <>
      <Button kind="quiet" onClick={() => (draftCount() > 0 ? setAsking(true) : signOut())}>
        Sign out
      </Button>
      {isAsking && (
        <Confirm
          title="Sign out?"
          action="Discard and sign out"
          isDanger
          onAnswer={(isYes) => (isYes ? signOut() : setAsking(false))}
        >
          <p>Your unsaved changes to {counted(draftCount(), "key")} will be lost.</p>
        </Confirm>
      )}
    </>
  );
}

function Pulse() {
  const { status, sample } = useLive();
  if (useSession().status === "signed-out" || status === "limited") return null;
  const words = { connecting: "Connecting", live: "Live", gone: "Not connected" }[status];
  const nodes = status === "live" ? (sample?.nodes ?? []) : [];
  const downCount = nodes.filter(({ state }) => state === "down").length;
  const isNamed = status !== "gone" || isDirect(sample, window.location);
  const name = isNamed && <span class="pulse-node">{sample?.node}</span>;
  // A red dot before the name would suggest that this node is the one that is down.
  if (downCount > 0)
    return (
      <span class="pulse" role="status">
        {name}
        <i class="dot is-down" aria-hidden="true" />
        <a href="#/">{counted(downCount, "node")} down</a>
      </span>
    );
  return (
    <span class={`pulse is-${status}`} role="status">
      <i class="dot" aria-hidden="true" />
      {name}
      {words}
    </span>
  );
}

function ThemeButton() {
  const [theme, next] = useTheme();
  const words = { system: "auto", light: "light", dark: "dark" }[theme];
  return (
    <Button kind="quiet" onClick={next}>
      Theme: {words}
    </Button>
  );
}

const OTHER_NODES_SHOWN = 8;

/** The other nodes serve the same page; the user decides whether to go there. */
function GoneBanner() {
  const { status, reason, sample } = useLive();
  if (status !== "gone") return null;
  const { location } = window;
  const server = isDirect(sample, location) ? sample?.node : location.host;
  const others = mayOpenNodes(sample, location)
    ? (sample?.nodes.filter(({ id, state }) => id !== server && state === "up") ?? [])
    : [];
  return (
    <div class="banner" role="alert">
      <span>
        <strong>
          {reason === NO_ANSWER ? `${server} does not respond.` : `No data from ${server}.`}
        </strong>{" "}
        {reason !== NO_ANSWER && `${reason}. `}
        {sample === undefined
          ? "Trying again."
          : "Retrying; this page shows the last data received."}
      </span>
      <span class="banner-links">
        {others.slice(0, OTHER_NODES_SHOWN).map(({ id, address }) => (
          <a key={id} href={`${location.protocol}//${address}/ui${location.hash}`}>
            Open {id}
          </a>
        ))}
        <Button onClick={() => live.retry()}>Retry now</Button>
      </span>
    </div>
  );
}
