export default function About() {
  return <h1>A static page</h1>;
}
